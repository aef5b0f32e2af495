// Uses files as ordinary C programs do. Built with -DSTEPS, it keeps its only running total in files.
#include <stdio.h>
#include <stdlib.h>

static FILE *must_open(const char *path, const char *mode) {
	FILE *f = fopen(path, mode);
	if (!f) perror(path), exit(1);
	return f;
}

// Writes the number in one file, plus one, to another.
static void increment(const char *from, const char *to) {
	int n = 0;
	FILE *in = must_open(from, "r"), *out = must_open(to, "w");
	fscanf(in, "%d", &n);
	fprintf(out, "%d", n + 1);
	if (fclose(in) || fclose(out)) exit(2);
}

#ifdef STEPS
__attribute__((export_name("grid_step"))) int step(void) {
	static int steps;
	increment(steps % 2 ? "/tmp/odd" : steps ? "data/even" : "data/n", steps % 2 ? "data/even" : "/tmp/odd");
	if (++steps == 1) increment("data/n", "/tmp/early"), increment("data/n", "early");
	for (int i = 0; steps == 1 && i < 1500; i++) fprintf(stderr, "%999d\n", i);
	if (steps < 20000) return 0;
	increment("/tmp/early", "/out/late");
	return 1;
}
#else
// Arguments are pairs of paths. Without any, it adds two numbers through redirected standard streams.
int main(int argc, char **argv) {
	for (int i = 2; i < argc; i += 2) increment(argv[i - 1], argv[i]);
	if (argc > 1) return 0;
	int a = 0, b = 0;
	printf("before");
	freopen("/in/data/n", "r", stdin);
	freopen("/dev/null", "w", stdout);
	printf("discarded");
	freopen("/out/sum", "w", stdout);
	scanf("%d,%d", &a, &b);
	printf("%d", a + b);
}
#endif
