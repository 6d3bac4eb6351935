// Package suite is the test harness shared by both Go clients. It runs tests in order and can kill brokers.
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

var replies = bufio.NewReader(os.Stdin)

// Test is a named test function.
type Test struct {
	Name string
	Run  func()
}

// Main runs the tests and ends the program.
func Main(tests ...Test) {
	code := 0
	for _, test := range tests {
		start := time.Now()
		if failure := run(test); failure != nil {
			code = 1
			fmt.Printf("FAILED %s: %s\n", test.Name, strings.ReplaceAll(fmt.Sprint(failure), "\n", " "))
		} else {
			fmt.Printf("ok %s (%.1f s)\n", test.Name, time.Since(start).Seconds())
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

// ControlBroker asks the parent process to kill or start a broker, and waits for confirmation.
func ControlBroker(verb string, broker int32) {
	askParent(fmt.Sprintf("%s %d", verb, broker))
}

// AwaitTopic waits until every broker knows a new topic.
func AwaitTopic(topic string) {
	askParent("await " + topic)
}

func askParent(request string) {
	fmt.Println("!", request)
	if reply, _ := replies.ReadString('\n'); reply != "done\n" {
		panic("unexpected reply from the parent process: " + reply)
	}
}

// Ok fails the test if err is not nil.
func Ok(err error) {
	if err != nil {
		panic(err)
	}
}

// Must is like Ok for a call that also returns a value.
func Must[T any](value T, err error) T {
	Ok(err)
	return value
}

// ExpectError fails the test unless err contains the expected text.
func ExpectError(err error, expected string) {
	if err == nil || !strings.Contains(err.Error(), expected) {
		panic(fmt.Sprintf("%q expected, not %v", expected, err))
	}
}

// Equal fails the test if two values differ.
func Equal(found, expected any) {
	if !reflect.DeepEqual(found, expected) {
		panic(fmt.Sprintf("found %.300q, expected %.300q", fmt.Sprint(found), fmt.Sprint(expected)))
	}
}

// Until polls a condition and fails the test after 30 seconds.
func Until(condition func() bool) {
	for end := time.Now().Add(30 * time.Second); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			panic("condition not met after 30 s")
		}
	}
}
