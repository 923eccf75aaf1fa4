//go:build js && wasm

// Command wasm runs simulations in a browser. It adds the object simulation to the page.
// All its functions return JSON, with the field error if they fail:
//
//	create(options)    discards all simulations and creates one for each element of options
//	act(text)          performs an action on all simulations
//	advance(ms)        returns the frames after a time in milliseconds, a multiple of ten
//	step()             returns the frames after the next change in the first simulation
package main

import (
	"encoding/json"
	"syscall/js"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/simulation"
)

var simulations []*simulation.Simulation

func main() {
	js.Global().Set("simulation", map[string]any{
		"create": function(func(argument js.Value) (any, error) { return nil, create(argument.String()) }),
		"act": function(func(argument js.Value) (any, error) {
			for _, s := range simulations {
				if err := s.Do(argument.String()); err != nil {
					return nil, err
				}
			}
			return nil, nil
		}),
		"advance": function(func(argument js.Value) (any, error) {
			return frames(simulations, time.Duration(argument.Int())*time.Millisecond)
		}),
		"step": function(func(js.Value) (any, error) { return step() }),
	})
	select {} // the functions run until the page is closed
}

func create(text string) error {
	var options []simulation.Options
	if err := json.Unmarshal([]byte(text), &options); err != nil {
		return err
	}
	simulations = nil
	for _, o := range options {
		s, err := simulation.New(o)
		if err != nil {
			return err
		}
		simulations = append(simulations, s)
	}
	return nil
}

func frames(of []*simulation.Simulation, d time.Duration) ([]*frame.Frame, error) {
	all := make([]*frame.Frame, len(of))
	for i, s := range of {
		var err error
		if all[i], err = s.Advance(d); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// step advances all simulations by the time until the next change in the first one.
func step() ([]*frame.Frame, error) {
	before := simulations[0].Now()
	first, err := simulations[0].Step()
	if err != nil {
		return nil, err
	}
	others, err := frames(simulations[1:], simulations[0].Now()-before)
	return append([]*frame.Frame{first}, others...), err
}

// function returns a JavaScript function with one argument, which returns JSON.
func function(call func(argument js.Value) (any, error)) js.Func {
	return js.FuncOf(func(_ js.Value, arguments []js.Value) any {
		argument := js.Undefined()
		if len(arguments) > 0 {
			argument = arguments[0]
		}
		result, err := call(argument)
		if err != nil {
			result = map[string]string{"error": err.Error()}
		}
		text, err := json.Marshal(result)
		if err != nil {
			panic("BUG: " + err.Error())
		}
		return string(text)
	})
}
