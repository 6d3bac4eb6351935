// Package suite is what the programs of both Go clients share: they run their tests in order, and may kill brokers.
package suite

import (
	"bufio"
	"fmt"
	"os"
	"reflect"
	"runtime/debug"
	"strings"
	"time"
)

// Brokers are the addresses of the cluster.
var Brokers = strings.Split(os.Args[1], ",")

var answers = bufio.NewReader(os.Stdin)

// Test is named by what it shows.
type Test struct {
	Name string
	Run  func()
}

// Main runs the tests and ends the program.
func Main(tests ...Test) {
	code := 0
	for _, test := range tests {
		begun := time.Now()
		if failure := run(test); failure != nil {
			code = 1
			fmt.Printf("FAILED %s: %s\n", test.Name, strings.ReplaceAll(fmt.Sprint(failure), "\n", " "))
		} else {
			fmt.Printf("ok %s (%.1f s)\n", test.Name, time.Since(begun).Seconds())
		}
	}
	os.Exit(code)
}

func run(test Test) (failure any) {
	defer func() {
		if failure = recover(); failure != nil {
			fmt.Fprintf(os.Stderr, "%s: %v\n%s\n", test.Name, failure, debug.Stack())
		}
	}()
	test.Run()
	return nil
}

// Ask lets whoever started this program kill or start a broker, and waits until that is done.
func Ask(verb string, broker int32) {
	fmt.Printf("! %s %d\n", verb, broker)
	if answer, _ := answers.ReadString('\n'); answer != "done\n" {
		panic("nobody did it: " + answer)
	}
}

// Ok ends the test at an error.
func Ok(err error) {
	if err != nil {
		panic(err)
	}
}

// Must is Ok for an action with a result.
func Must[T any](value T, err error) T {
	Ok(err)
	return value
}

// Refused ends the test if an error is not the expected one.
func Refused(err error, expected string) {
	if err == nil || !strings.Contains(err.Error(), expected) {
		panic(fmt.Sprintf("%q expected, not %v", expected, err))
	}
}

// Equal ends the test if two values differ.
func Equal(found, expected any) {
	if !reflect.DeepEqual(found, expected) {
		panic(fmt.Sprintf("found %.300q, expected %.300q", fmt.Sprint(found), fmt.Sprint(expected)))
	}
}

// Until waits for something that comes later.
func Until(condition func() bool) {
	for end := time.Now().Add(30 * time.Second); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			panic("still not so after 30 s")
		}
	}
}
