package program

import (
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"idlegrid/jobs/quantity"
)

// AcceptQuantities makes the duration flags and the flags named *-gib of a command and its subcommands accept the same
// spellings as configuration files do.
func AcceptQuantities(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		switch {
		case f.Value.Type() == "duration":
			f.Value = convertedFlag{f.Value, canonicalDuration}
			if f.DefValue == "0s" {
				f.DefValue = "0" // The help omits only this zero for types that pflag does not know.
			}
		case strings.HasSuffix(f.Name, "-gib"):
			f.Value = convertedFlag{f.Value, canonicalGiB}
		}
	})
	for _, sub := range cmd.Commands() {
		AcceptQuantities(sub)
	}
}

// convertedFlag converts text that its flag does not understand.
type convertedFlag struct {
	pflag.Value
	convert func(string) (string, error)
}

func (f convertedFlag) Set(text string) error {
	if f.Value.Set(text) == nil {
		return nil
	}
	text, err := f.convert(text)
	if err != nil {
		return err
	}
	return f.Value.Set(text)
}

func canonicalDuration(text string) (string, error) {
	d, err := quantity.ParseDuration(text)
	return d.String(), err
}

func canonicalGiB(text string) (string, error) {
	bytes, err := quantity.ParseSize(text)
	if err != nil || bytes%(1<<30) != 0 {
		return "", errors.New("expected a whole number of GiB")
	}
	return strconv.FormatInt(bytes>>30, 10), nil
}
