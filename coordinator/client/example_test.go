package client_test

import (
	"context"
	"fmt"

	"idlegrid/coordinator/client"
	"idlegrid/jobs"
)

// This example runs a parameter sweep and reads each unit's output. Its job.yaml is:
//
//	name: greet
//	program: echo.wasm
//	args: ["hello ${city}"]
//	units: {parameters: {city: [Oslo, Lima]}}
func Example() {
	if err := sweep(context.Background()); err != nil {
		fmt.Println(err, jobs.HintOf(err))
	}
	// Unordered output:
	// 2 of 2 units accepted
	// Oslo: hello Oslo
	// Lima: hello Lima
}

func sweep(ctx context.Context) error {
	grid, err := client.Open(ctx, client.Options{Login: "login"}) // made by: gridctl login TOKEN --config login
	if err != nil {
		return err
	}
	defer grid.Close()

	job, err := grid.Submit(ctx, "job.yaml")
	if err != nil {
		return err
	}
	progress, err := job.Wait(ctx)
	if err != nil {
		return err
	}
	fmt.Println(progress.Accepted, "of", progress.Units, "units accepted")

	err = job.Results(ctx, func(r client.Result) error {
		stdout, err := r.Outcome.Stdout.Bytes()
		fmt.Printf("%s: %s\n", r.Parameters["city"], stdout)
		return err
	})
	if err != nil {
		return err
	}
	return job.Seal(ctx)
}
