//go:build !windows

package main

// appControls is empty, because only Windows has application control.
var appControls []appControl
