package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/fleet"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

func newDecideCmd() *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "decide -f FILE",
		Short: "Compute the decision from one file of recorded inputs",
		Long: `Reads one inputs file (docs/reference/inputs.md) and prints the decision that
the controller made from it.`,
		Example: "  suffrage decide -f inputs.json -o json",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if file == "" {
				return config.Invalid(advice.Errorf("name an inputs file: %s", advice.Run("suffrage decide -f FILE")))
			}
			in, err := readInputs(c, file)
			if err != nil {
				return err
			}
			l := fleet.State{Inputs: in, Decision: membership.Decide(in)}
			l.FinishAdvice()
			return printPlan(c, l)
		},
	}
	c.Flags().StringVarP(&file, "file", "f", "", `the inputs file, or "-" for standard input`)
	return c
}

// Replayed is a decision that was made again.
type Replayed struct {
	File     string              `json:"file"`
	Decision membership.Decision `json:"decision"`
}

func newReplayCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "replay FILE|DIRECTORY...",
		Short: "Compute the decisions from many recorded inputs",
		Long: `Prints one line for each inputs file, oldest first. For a directory it reads all
inputs files in it. With -o json each line is a JSON object.

Exit codes: 0 all files were read; 1 the answer could not be written; 2 a file
could not be read. It is named on stderr, and the others are still printed.`,
		Example: "  suffrage replay /var/lib/suffrage/decisions\n  suffrage replay night.inputs.json -o json",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			files, err := inputFiles(args)
			if err != nil {
				return config.Invalid(err)
			}
			defer noteSlow(c, fmt.Sprintf("Reading %d files", len(files)))()
			bad := 0
			for _, f := range files {
				in, err := readInputs(c, f)
				if err != nil { // one bad file must not hide the night that the others hold
					fmt.Fprintln(c.ErrOrStderr(), "suffrage:", err)
					bad++
					continue
				}
				d := membership.Decide(in)
				if wantsJSON(c) {
					if err := view.WriteJSONLine(c.OutOrStdout(), Replayed{f, d}); err != nil {
						return err
					}
					continue
				}
				fmt.Fprintf(c.OutOrStdout(), "%s  %s\n", d.At.Local().Format(time.DateTime), view.Summary(d))
			}
			if bad > 0 {
				return config.Invalid(fmt.Errorf("%d of %d files could not be read", bad, len(files)))
			}
			return nil
		},
	}
}

func inputFiles(args []string) ([]string, error) {
	var files []string
	for _, a := range args {
		info, err := os.Stat(a)
		switch {
		case err != nil:
			return nil, err
		case !info.IsDir():
			files = append(files, a)
			continue
		}
		in, err := filepath.Glob(filepath.Join(a, "*.inputs.json"))
		if err != nil {
			return nil, err
		}
		if len(in) == 0 {
			return nil, fmt.Errorf("%s holds no inputs files (*.inputs.json)", a)
		}
		slices.Sort(in) // their names begin with the time
		files = append(files, in...)
	}
	return files, nil
}

func readInputs(c *cobra.Command, file string) (membership.Inputs, error) {
	r := c.InOrStdin()
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return membership.Inputs{}, config.Invalid(err)
		}
		defer f.Close()
		r = f
	}
	data, err := io.ReadAll(io.LimitReader(r, membership.MaxInputs+1))
	if err != nil {
		return membership.Inputs{}, fmt.Errorf("%s: %w", file, err)
	}
	in, err := membership.ReadInputs(data)
	if err != nil {
		return membership.Inputs{}, config.Invalid(fmt.Errorf("%s: %w", file, err))
	}
	return in, nil
}
