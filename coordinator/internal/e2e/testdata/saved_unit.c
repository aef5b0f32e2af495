// This is the program of the jobs in a saved release. See save_release_linux_test.go.
//
//	program NUMBER FIRST_GATED [fail | LABEL]
//
// It multiplies NUMBER by the number in the input file "factor". From FIRST_GATED on, it first waits at checkpoints until the
// input file "gate" says "open". That never happens on the grid that is saved, so those units are saved unfinished. The tests
// open the gate. The output then shows whether the unit's memory came from a checkpoint.
//
// With -DSTEPS it exports grid_step, and has one gated unit with the number 7. With -DREDIRECT it also writes a file with freopen.
#include "grid.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static volatile int has_waited;

static void read_input(const char *path, char *text, int size) {
	FILE *file = fopen(path, "r");
	if (!file || !fgets(text, size, file) || fclose(file)) exit(10);
}

static int must_wait(void) {
	char gate[16];
	read_input("/in/gate", gate, sizeof gate);
	if (strcmp(gate, "open") == 0) return 0;
	has_waited = 1;
	return 1;
}

static void begin(int number) {
	printf("number %d\n", number);
	fflush(stdout);
}

static void finish(int number) {
	char factor[16];
	read_input("/in/factor", factor, sizeof factor);
	FILE *product = fopen("/out/product.txt", "w");
	if (!product || fprintf(product, "%d\n", number * atoi(factor)) < 0 || fclose(product)) exit(11);
	puts(has_waited ? "resumed" : "uninterrupted");
	fflush(stdout);
}

#ifdef STEPS

__attribute__((export_name("grid_step"))) int grid_step(void) {
	if (!has_waited) begin(7);
	if (must_wait()) return 0;
	finish(7);
	return 1;
}

#else

int main(int argc, char **argv) {
	int number = atoi(argv[1]);
	if (argc > 3 && strcmp(argv[3], "fail") == 0 && number > 0) { // Unit 1 fails without any output.
		if (number > 1) fputs("bad number\n", stderr);
		return number;
	}
	begin(number);
	while (number >= atoi(argv[2]) && must_wait()) grid_checkpoint();
	finish(number);
#ifdef REDIRECT
	if (mkdir("/out/tables", 0777) || !freopen("/out/tables/redirected.txt", "w", stdout)) return 12;
	puts("redirected");
#endif
	return 0;
}

#endif
