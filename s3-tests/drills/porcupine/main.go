// Checks histories of the simulation and the drills with porcupine, a linearizability checker that
// shares no code with Trioxide.
//
//	go run . FILE...
//
// The exit code is 0 if each key in each file is linearizable, 1 if a key is not or its check takes
// too long, and 2 if a file is not a history.
package main

import (
	"fmt"
	"math"
	"os"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// Time limit for the check of one key.
const timeout = time.Minute

// Value of a register that does not exist.
const absent = "nil"

var event = regexp.MustCompile(`^\{:process (\d+), :type :(invoke|ok|fail|info), ` +
	`:f :(read|write|cas), :key (\d+), :value (?:(nil|\d+)|\[(nil|\d+) (nil|\d+)\]), ` +
	`:time (\d+)\}$`)

// An operation on a register. Only a "cas" has an expected value.
type operation struct {
	function, outcome, expected, value string
}

// A register with compare-and-set. The outcome "fail" means that the register had another value
// than the expected one. The outcome "info" is unknown.
var register = porcupine.Model{
	Init: func() any { return absent },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(operation)
		switch {
		case op.function == "read":
			return op.outcome == "info" || state == op.value, state
		case op.function == "write":
			return true, op.value
		case state == op.expected:
			return op.outcome != "fail", op.value
		default:
			return op.outcome != "ok", state
		}
	},
}

// Returns the operations of each key.
func parse(text string) (map[string][]porcupine.Operation, error) {
	keys, invoked := map[string][]porcupine.Operation{}, map[string]int64{}
	for number, line := range strings.Split(strings.TrimSpace(text), "\n") {
		fields := event.FindStringSubmatch(line)
		if fields == nil {
			return nil, fmt.Errorf("line %d is not an event: %q", number+1, line)
		}
		process, kind, function, key := fields[1], fields[2], fields[3], fields[4]
		at, err := strconv.ParseInt(fields[8], 10, 64)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", number+1, err)
		}
		if kind == "invoke" {
			invoked[process] = at
			continue
		}
		began, isInvoked := invoked[process]
		if !isInvoked {
			return nil, fmt.Errorf("line %d ends an operation that has not begun", number+1)
		}
		delete(invoked, process)
		if kind == "fail" && function != "cas" {
			continue
		}
		// An operation with an unknown outcome may take effect after all others, which is the same
		// as never.
		if kind == "info" {
			at = math.MaxInt64
		}
		op := operation{function, kind, fields[6], fields[5] + fields[7]}
		keys[key] = append(keys[key], porcupine.Operation{Input: op, Call: began, Return: at})
	}
	if len(invoked) > 0 {
		return nil, fmt.Errorf("%d operations have no end", len(invoked))
	}
	return keys, nil
}

// Checks the operations of one key. Each unknown outcome can double the search, so the first
// attempt assumes that such a write never happened unless a client has seen its value.
func check(history []porcupine.Operation) porcupine.CheckResult {
	seen := map[string]bool{}
	for _, entry := range history {
		op := entry.Input.(operation)
		if op.function == "read" {
			seen[op.value] = true
		} else if op.function == "cas" && op.outcome == "ok" {
			seen[op.expected] = true
		}
	}
	var likely []porcupine.Operation
	for _, entry := range history {
		if op := entry.Input.(operation); op.outcome != "info" || seen[op.value] {
			likely = append(likely, entry)
		}
	}
	if porcupine.CheckOperationsTimeout(register, likely, timeout) == porcupine.Ok {
		return porcupine.Ok
	}
	return porcupine.CheckOperationsTimeout(register, history, timeout)
}

// Prints the violations and a summary. Returns whether all keys are linearizable.
func checkFile(path string) (bool, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return false, err
	}
	keys, err := parse(string(text))
	if err != nil {
		return false, err
	}
	var failures []string
	operations := 0
	for key, history := range keys {
		operations += len(history)
		switch check(history) {
		case porcupine.Illegal:
			failures = append(failures, "VIOLATION key "+key+" is not linearizable")
		case porcupine.Unknown:
			failures = append(failures, "UNKNOWN key "+key+": the check took too long")
		}
	}
	sort.Strings(failures)
	for _, failure := range failures {
		fmt.Println(failure)
	}
	fmt.Printf("%s: keys=%d operations=%d\n", path, len(keys), operations)
	return len(failures) == 0, nil
}

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: porcupine FILE...")
		os.Exit(2)
	}
	code := 0
	for _, path := range os.Args[1:] {
		isLinearizable, err := checkFile(path)
		if err != nil {
			fmt.Fprintf(os.Stderr, "%s: %v\n", path, err)
			os.Exit(2)
		}
		if !isLinearizable {
			code = 1
		}
	}
	os.Exit(code)
}
