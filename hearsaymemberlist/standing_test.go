package hearsaymemberlist

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
)

func TestDecideAboutOneProcess(t *testing.T) {
	for _, test := range []struct {
		name  string
		was   standing
		facts facts
		ping  answer
		want  standing
		event event
	}{
		{"nobody has it", standingAbsent, facts{}, answerOpen, standingAbsent, eventNone},
		{"hearsay finds it", standingAbsent, facts{hearsay: hearsayLive}, answerOpen, standingLive, eventJoin},
		{"hearsay lacks its Meta", standingAbsent, facts{hearsay: hearsayPartial}, answerOpen, standingAbsent, eventNone},
		{"the original finds it", standingAbsent, facts{original: originalListed}, answerOpen, standingLive, eventJoin},
		{"it answers a Join", standingAbsent, facts{original: originalMet}, answerOpen, standingAwaited, eventJoin},
		{"that Join succeeds", standingAwaited, facts{hearsay: hearsayLive}, answerOpen, standingLive, eventNone},
		{"that Join fails", standingAwaited, facts{}, answerOpen, standingAbsent, eventLeave},
		{"it leaves during that Join", standingAwaited, facts{hearsay: hearsayLeft, original: originalMet}, answerOpen, standingAbsent, eventLeave},
		{"it is refused", standingAbsent, facts{hearsay: hearsayLive, isRefused: true}, answerOpen, standingRefused, eventNone},
		{"it is admitted later", standingRefused, facts{hearsay: hearsayLive}, answerOpen, standingLive, eventJoin},
		{"new Meta", standingLive, facts{hearsay: hearsayLive, hasNewMeta: true}, answerOpen, standingLive, eventUpdate},
		{"refused Meta", standingLive, facts{hearsay: hearsayLive, isRefused: true}, answerOpen, standingLive, eventNone},
		{"only the original drops it", standingLive, facts{hearsay: hearsayLive, original: originalDropped}, answerOpen, standingLive, eventNone},
		{"dropped before its Meta", standingLive, facts{hearsay: hearsayPartial, original: originalDropped}, answerOpen, standingAwaited, eventNone},
		{"plain memberlist goes", standingLive, facts{original: originalDropped, isPlain: true}, answerOpen, standingAbsent, eventLeave},
		{"death", standingLive, facts{hearsay: hearsayDead}, answerOpen, standingAbsent, eventLeave},
		{"leave", standingLive, facts{hearsay: hearsayLeft, original: originalDropped}, answerOpen, standingAbsent, eventLeave},
		{"reprieve", standingLive, facts{hearsay: hearsayDead, original: originalListed, hasReprieve: true}, answerOpen, standingReprieved, eventNone},
		{"end of a reprieve", standingReprieved, facts{hearsay: hearsayDead}, answerOpen, standingAbsent, eventLeave},
		{"return in a reprieve", standingReprieved, facts{hearsay: hearsayLive}, answerOpen, standingLive, eventNone},
		{"a reprieve is no join", standingAbsent, facts{hearsay: hearsayDead, hasReprieve: true}, answerOpen, standingAbsent, eventNone},
		{"death of a listed one", standingLive, facts{hearsay: hearsayDead, original: originalListed}, answerOpen, standingDoubted, eventNone},
		{"leave of a listed one", standingLive, facts{hearsay: hearsayLeft, original: originalListed}, answerOpen, standingDoubted, eventNone},
		{"it fails the Ping", standingDoubted, facts{hearsay: hearsayDead, original: originalListed}, answerNo, standingSilent, eventLeave},
		{"it answers the Ping", standingDoubted, facts{hearsay: hearsayDead, original: originalListed}, answerYes, standingAnswering, eventNone},
		{"it answers later", standingSilent, facts{hearsay: hearsayDead, original: originalListed}, answerYes, standingAnswering, eventJoin},
		{"old news of the original", standingAbsent, facts{hearsay: hearsayDead, original: originalListed}, answerOpen, standingSilent, eventNone},
		{"it is back as plain", standingSilent, facts{hearsay: hearsayDead, original: originalListed, isPlain: true}, answerNo, standingLive, eventJoin},
		{"an old verdict", standingAnswering, facts{hearsay: hearsayDead, original: originalDropped}, answerYes, standingAnswering, eventNone},
		{"no news after that verdict", standingAnswering, facts{hearsay: hearsayDead, inModeBoth: true}, answerYes, standingSought, eventNone},
		{"no news in a reprieve", standingReprieved, facts{hearsay: hearsayDead, inModeBoth: true}, answerOpen, standingSought, eventNone},
		{"the search fails", standingSought, facts{hearsay: hearsayDead, inModeBoth: true}, answerNo, standingAbsent, eventLeave},
		{"the search finds it", standingSought, facts{hearsay: hearsayDead, original: originalListed, isPlain: true}, answerNo, standingLive, eventNone},
		{"no search after a leave", standingLive, facts{hearsay: hearsayLeft, inModeBoth: true}, answerOpen, standingAbsent, eventLeave},
		{"an answer after both verdicts", standingSilent, facts{hearsay: hearsayDead, original: originalDropped}, answerYes, standingAbsent, eventNone},
		{"this node starts", standingAbsent, facts{isSelf: true, original: originalListed}, answerOpen, standingLive, eventJoin},
		{"this node is declared dead", standingLive, facts{isSelf: true, hearsay: hearsayDead, original: originalListed}, answerOpen, standingLive, eventNone},
		{"this node leaves", standingLive, facts{isSelf: true, hearsay: hearsayLive, original: originalDropped}, answerOpen, standingAbsent, eventLeave},
	} {
		d := decide([]process{{"a", test.was, test.facts}}, map[question]answer{{id: "a", isSearch: test.was == standingSought}: test.ping})
		if d.standings["a"] != test.want || d.event != test.event {
			t.Errorf("%s: got %+v, want the standing %d and the event %d", test.name, d, test.want, test.event)
		}
		if (d.holder == "a") != test.want.isMember() || (len(d.questions) == 1) != test.want.dependsOnPing() {
			t.Errorf("%s: the holder or the questions do not fit the standing: %+v", test.name, d)
		}
	}
}

func TestDecideBetweenTwoProcesses(t *testing.T) {
	type answers = map[question]answer
	up, joining := facts{hearsay: hearsayLive, isUp: true}, facts{hearsay: hearsayLive}
	first, second := question{id: "first", rival: "second"}, question{id: "second", rival: "first"}
	for _, test := range []struct {
		name          string
		first, second facts // the first is the member
		answers       answers
		holder        string
		event         event
		questions     []question
		conflicts     int
	}{
		{"only the holder is asked", up, up, nil, "first", eventNone, []question{first}, 0},
		{"the holder is silent", up, up, answers{first: answerNo}, "second", eventUpdate, []question{first}, 0},
		{"the holder answers", up, up, answers{first: answerYes}, "first", eventNone, []question{first, second}, 0},
		{"both answer", up, up, answers{first: answerYes, second: answerYes}, "first", eventNone, []question{first, second}, 1},
		{"both are silent", up, up, answers{first: answerNo, second: answerNo}, "first", eventNone, []question{second}, 0},
		{"the rival is not up", up, joining, nil, "first", eventNone, []question{second}, 0},
		{"the holder has gone", facts{hearsay: hearsayDead}, up, nil, "second", eventUpdate, nil, 0},
		{"the rival is refused", up, facts{hearsay: hearsayLive, isRefused: true}, nil, "first", eventNone, nil, 0},
		{"the holder is this node", facts{isSelf: true, original: originalListed}, up, answers{second: answerYes}, "first", eventNone, []question{second}, 1},
	} {
		a, b := process{"first", standingLive, test.first}, process{"second", standingAbsent, test.second}
		for _, order := range [][]process{{a, b}, {b, a}} {
			d := decide(order, test.answers)
			slices.SortFunc(d.questions, func(a, b question) int { return cmp.Compare(a.id, b.id) })
			got := fmt.Sprint(d.holder, d.event, slices.Compact(d.questions), len(d.conflicts))
			if want := fmt.Sprint(test.holder, test.event, test.questions, test.conflicts); got != want {
				t.Errorf("%s: got %s, want %s", test.name, got, want)
			}
			for id, s := range d.standings {
				if s.isMember() != (id == d.holder) {
					t.Errorf("%s: %s has the standing %d", test.name, id, s)
				}
			}
		}
	}
}
