// Command rows is a unit of the browser test that prints nothing. A unit with an even number writes result.csv, and the others
// fail with a coloured error.
package main

import (
	"fmt"
	"os"
	"strconv"
)

func main() {
	n, err := strconv.Atoi(os.Args[1])
	if err == nil && n%2 == 1 {
		err = fmt.Errorf("\x1b[1;31mError\x1b[0m: %d is odd", n)
	}
	if err == nil {
		err = os.WriteFile("/out/result.csv", fmt.Appendf(nil, "n,square\n%d,%d\n", n, n*n), 0o600)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
