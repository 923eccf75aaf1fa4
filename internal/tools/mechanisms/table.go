package main

// mechanism is a part of the protocol, and the change that switches it off: code is inserted at
// the start of the function that begins with at. test is the test to try first, or "".
//
// No change may let a simulation reach the real network: the addresses of its nodes may be real hosts.
type mechanism struct{ name, file, at, code, test string }

// suite is a package, with the mechanisms without which one of its tests must fail.
type suite struct {
	folder     string
	mechanisms []mechanism
}

var suites = []suite{
	{"membership", []mechanism{
		{"indirect probes", "membership/prober.go", "func (p *prober) requestProbes(", "return", ""},
		{"probes of successors", "membership/prober.go", "func (p *prober) successorToProbe(", "return nil", ""},
		{"merging after a cold start", "membership/lifecycle.go", "func (l *lifecycle) reconnect(", "l.joining.coldUntil = 0", "TestClustersOfAColdStartMergeWithinTheLag"},
		{"acks at the endpoint", "membership/prober.go", "func (p *prober) answerAtEndpoint(", "return", "TestCopiesThatArriveFirstCauseNoAccusation"},
		{"updates to successors", "membership/broadcaster.go", "func (c *broadcaster) nextSuccessor(", "return nil", ""},
		{"eager push", "membership/broadcaster.go", "func (c *broadcaster) step(", "c.eager.isPending = false", ""},
		{"gossip rounds", "membership/broadcaster.go", "func (c *broadcaster) gossipRound(", "return", ""},
		{"anti-entropy", "membership/reconciler.go", "func (c *reconciler) noteDifference(", "return", ""},
		{"settling after new members", "membership/agreement.go", "func (a *agreement) settle(", "return", ""},
		{"merging with requested seeds", "membership/agreement.go", "func (a *agreement) wantSender(", "return", ""},
		{"polls of an observer", "membership/lifecycle.go", "func (l *lifecycle) poll(", "return", ""},
		{"reminders of accusations", "membership/detector.go", "func (d *detector) remind(", "return", ""},
		{"confirmers", "internal/suspicion/evidence.go", "func IsConfirmer(", "return false", ""},
		{"confirmation by helpers", "internal/suspicion/evidence.go", "func (o *Outcome) IsConfirmedFailure(", "return !o.Acked", ""},
		{"quorum of accusers", "internal/suspicion/evidence.go", "func AccusersNeeded(", "return 1", ""},
		{"pending deaths", "membership/detector.go", "func (d *detector) isUnexpected(", "return false", ""},
		{"flap suppression", "membership/detector.go", "func (d *detector) keepSuspect(", "return", ""},
		{"return delay", "membership/returndelay.go", "func (d *returnDelay) begin(", "return", ""},
		{"verdict over earlier refutations", "internal/records/merge.go", "func LastOutranked(", "return i", ""},
		{"reconnect attempts", "membership/lifecycle.go", "func (l *lifecycle) reconnect(", "return", ""},
		{"isolation", "membership/detector.go", "func (d *detector) stepIsolation(", "return false", ""},
		{"addresses that answered before", "membership/lifecycle.go", "func (l *seedList) discover(", "return", ""},
		{"check of the own address", "membership/addresscheck.go", "func (a *addressCheck) isReachable(", "return true", ""},
		{"probes of a survivor before it answers", "membership/detector.go", "func (d *detector) verifyMembers(", "return true", ""},
		{"dead members for joining nodes", "membership/lifecycle.go", "func (l *lifecycle) sendDead(", "return", ""},
		{"duplicate node IDs", "membership/duplicate.go", "func (o *ownRecord) checkDuplicate(", "return", ""},
		{"first Join without a record", "membership/duplicate.go", "func (l *lifecycle) isAnonymous(", "return false", "TestLoneProcessWithAUsedIDIsRefused"},
		{"doubt about unheard members", "internal/records/heard.go", "func (t *Table) BeginDoubt(", "return", ""},
		{"partners", "membership/peers.go", "func (p *peers) keepsToPartners(", "return false", ""},
		{"greetings of partners", "membership/prober.go", "func (p *prober) greet(", "return Never", ""},
		{"patience in a crowd", "membership/pace.go", "func (w *crowd) noteStarts(", "return", ""},
		{"patience in a growing cluster", "membership/pace.go", "func (w *crowd) updatePace(", "w.growsUntil = 0", ""},
		{"backoff in a crowd", "membership/pace.go", "func (w *crowd) updatePace(", "w.pace.busySeed = destination{}", ""},
		{"redirects of a busy seed", "membership/peers.go", "func (p *peers) redirect(", "return netip.AddrPort{}", ""},
		{"proof of address", "membership/addressproof.go", "func (m *tokenMint) valid(", "return true", ""},
		{"room for new members", "internal/records/heard.go", "func (t *Table) makeRoom(", "return false", ""},
		{"requests of missing state", "membership/staterelay.go", "func (s *stateRelay) requestState(", "return", ""},
		{"state of the next generation", "internal/records/generationstate.go", "func usable(", "return 0", ""},
		{"greeting of the successor", "membership/prober.go", "func (p *prober) greetSuccessor(", "return", ""},
		{"notices about calls", "membership/callrelay.go", "func (r *callRelay) explains(", "return false", "TestExpiredCallsVoidNoProbe"},
		{"calls end with the verdict", "internal/calls/caller.go", "func (c *Caller) Check(", "return", "TestCallEndsWithTheVerdict"},
		{"calls end with the generation", "internal/calls/caller.go", "func (c *Caller) Renewed(", "return", "TestCallIsNotRepeatedUnderANewGeneration"},
		{"limit of generations", "internal/records/generation.go", "func CounterLimit(", "return MaxCounter", ""},
		{"no question for each forged verdict", "membership/standing.go", "func (s standing) next(", "f.wasJustLive = false", "TestHostileVerdictsAreNeverShown"},
		{"calls for one generation", "membership/callrelay.go", "func (r *callRelay) receive(", "for i := range from.envelope.App { from.envelope.App[i].Receiver = r.nonce }", "TestAnswerGoesToTheRecordAndReplaysRunNoHandler"},
		{"deaths that outlast a minority", "membership/lease.go", "func (l *lease) renew(", "l.majority.electorate.deaths.expire(forLease, l.afterPeriods(-recentPeriods)); l.majority.counted = nil", "TestLeaseForgetsNoDeathInTheMinority"},
		{"majority of the last run", "membership/lease.go", "func (l *lease) isMinorityOfLastRun(", "return false", "TestRestartedNodesNeedAMajorityOfTheirLastRun"},
	}},
	{"internal/calls", []mechanism{
		{"calls run at most once", "internal/calls/receiver.go", "func (r *Receiver) accept(", "caller.lastNumbers = nil", "TestEachReceiverRunsACallAtMostOnce"},
		{"smaller window after a loss", "internal/calls/window.go", "func (w *window) congested(", "return", "TestSlowLinkKeepsItsQueueShort"},
		{"larger window of a member", "internal/calls/path.go", "func (p *path) grow(", "return", "TestRunsNeedFewRepliesAndSurviveReordering"},
		{"smaller window of a member", "internal/calls/path.go", "func (p *path) congested(", "return", "TestOnlyLostFragmentsAreRepeated"},
		{"late replies are congestion", "internal/calls/path.go", "func (p *path) observe(", "handlerTime = time.Hour", "TestPacingKeepsABurstOutOfTheQueue"},
		{"new measurement of a route", "internal/calls/path.go", "func (p *path) doubt(", "return", "TestTransferRecoversWhenTheRouteBecomesLonger"},
		{"pacing of runs", "internal/calls/path.go", "func (p *path) pace(", "return", "TestPacingKeepsABurstOutOfTheQueue"},
		{"bytes of one caller", "internal/calls/capacity.go", "func (c *capacity) hasBytes(", "return c.bytes < maxStoredBytes", "TestOneCallerCannotTakeAllBytes"},
		{"answers end at the deadline", "internal/calls/receiver.go", "func (r *Receiver) expire(", "r.expiresAt = never; return", "TestNothingIsKeptOrBegunAfterTheDeadline"},
		{"greetings before a link is missing", "internal/calls/link.go", "func (l *link) isInDoubt(", "return false", "TestLossAndShortCutsAreNoMissingLink"},
	}},
	{"internal/test/nodetest", []mechanism{
		{"places for each method", "internal/calls/capacity.go", "func (c *capacity) hasPlace(", "for _, n := range c.places { if n >= MaxRunning { return false } }", "TestHandlersThatHangBlockNoOtherMethod"},
		{"canceled handlers", "internal/calls/request.go", "func (r *Request) abandon(", "return", "TestCancelableHandlerEndsWhenNobodyWaits"},
		{"checks of silent callers", "internal/calls/receiver.go", "func (r *Receiver) checkCaller(", "return", "TestCancelableHandlerEndsWhenNobodyWaits"},
		{"indirect probes for calls", "membership/callrelay.go", "func (r *callRelay) askOthers(", "return", "TestMissingLinkIsNamed"},
		{"a leave waits for calls", "internal/methods/set.go", "func (s *Set) Unfinished(", "return 0, 0", "TestLeaveFinishesCallsAndRefusesNewOnes"},
		{"a leave refuses calls", "internal/calls/drain.go", "func (r *Receiver) Drain(", "return", "TestLeaveFinishesCallsAndRefusesNewOnes"},
	}},
	{"sim", []mechanism{
		{"a node stays for late calls", "membership/callrelay.go", "func (r *callRelay) quietAt(", "return 0", "TestLeaveRefusesACallThatIsOnItsWay"},
		{"callers wait for a member that has left", "membership/callrelay.go", "func (r *callRelay) isLingering(", "return false", "TestRollingRestartsLeaveNoCallInDoubt"},
		{"a leave waits for large responses", "internal/calls/drain.go", "func (r *Receiver) FetchedAt(", "return r.answeredAt.Add(retry)", "TestLeaveWaitsForAFarCallerOfLargeResponses"},
		{"requests after a stall", "internal/calls/stall.go", "func (s *stall) longestWait(", "return 0", "TestNoHandlerBeginsAfterAPauseBeyondTheDeadline"},
		{"a drain ends in isolation", "internal/nodecore/drain.go", "func (m *Machine) stepDraining(", "return", "TestDrainEndsIfNoMemberCanAnswer"},
	}},
	{"state/replica", []mechanism{
		{"memory for the dense values of a member", "state/replica/dense.go", "func (d *denseValues) fits(", "return memory < neverFits", "TestHostileStateTakesBoundedMemory"},
		{"dense values that wait", "state/replica/dense.go", "func (r *Replica[M, F]) showWaiting(", "return", "TestDenseValueWaitsForTheChangeThatMadeRoom"},
		{"rebuilt messages", "state/replica/feed.go", "func (r *Replica[M, F]) rebuild(", "return", "TestHostileStateTakesBoundedMemory"},
	}},
	{"placement", []mechanism{
		{"polls after a sign of a split", "membership/lease.go", "func (l *lease) hasSignOfSplit(", "return l.now >= staleAt", "TestLuckyProbesDoNotHideASplit"},
		{"dead members in the electorate", "membership/majority.go", "func (v *electorate) isWon(", "v.deaths = nil", "TestHoldWithoutMajority"},
		{"claims of other members", "placement/review.go", "func (s *Shards) othersClaims(", "return newBitset(s.config.Shards)", "TestMemberWithOldTableKeepsItsShards"},
		{"wait of a new member", "placement/review.go", "func (r *reviewer) waitAfter(", "if r.view == nil { return 0 }", "TestNewMembersWaitUntilTheyKnowAll"},
		{"wait after a death", "placement/review.go", "func (r *reviewer) waitAfter(", "if r.view != nil { return 0 }", "TestShardsOfDeadMemberWait"},
		{"one offer at a time", "placement/custody.go", "func (c *custody) release(", "clear(c.vacated)", "TestNoSecondOfferWhileTheFirstMayBeOpen"},
		{"new claims after a lapse", "placement/custody.go", "func (c *custody) restart(", "return", "TestPausedMemberWithOldTableClaimsItsShardsAgain"},
	}},
	{"placement/placementtest", []mechanism{
		{"lapse after a suspension", "membership/lease.go", "func (l *lease) hasSlept(", "l.epochAt = 0", "TestTokenRisesWhenAMemberReturns"},
		{"tokens above all known ones", "placement/custody.go", "func (c *custody) nextFence(", "return uint64(now.UnixMilli())", "TestTokenRisesWhenAMemberReturns"},
	}},
	{"placement/sharded", []mechanism{
		{"virtual timeout of a client", "placement/sharded/client.go", "func (c *client) limit(", "return ctx, func() {}", "TestTimeoutOfClientIsVirtual"},
		{"gathering", "placement/sharded/gather.go", "func (t *tenure) isGathered(", "return true", "TestReadOfANewHolderOutlivesIt"},
		{"doubt about missing members", "placement/sharded/absences.go", "func (a *absences) missingMembers(", "return nil", "TestStaleCopyIsNotTakenForComplete"},
		{"lapses end completeness", "placement/sharded/shard.go", "func (sh *shard) isComplete(", "return sh.wasComplete", "TestStaleCopyIsNotTakenForComplete"},
		{"requests end before a move", "placement/sharded/tenure.go", "func (s *Service) pass(", "defer func(users int) { t.users = users }(t.users); t.users = 0", "TestChangeIsFinishedBeforeItsShardMoves"},
		{"IDs of recent requests", "placement/sharded/use.go", "func (sh *shard) checkRepetition(", "return nil", "TestRepeatedPutDoesNotOverwriteALaterChange"},
		{"versions for changes only", "placement/sharded/use.go", "func (s *Service) record(", "isForced = true", "TestRefusedRequestKeepsTheKeyOfAMemberThatIsAway"},
		{"deletions for members that are away", "placement/sharded/expiry.go", "func (s *Service) haveAllCopies(", "return true", "TestDeletedKeysStayDeletedWhileAMemberIsAway"},
		{"keys that fail alone", "placement/sharded/confirm.go", "func (t *tenure) keyProblem(", "return nil", "TestKeyThatCannotBeCopiedFailsAlone"},
		{"missing links of shards", "placement/sharded/links.go", "func (s *Service) noteMissingLink(", "return", "TestMissingLinkStopsNoRead"},
		{"data that does not match its note", "placement/sharded/durable.go", "func tornVersion(", "return noted", "TestDataThatDoesNotMatchItsNoteIsReplaced"},
	}},
}
