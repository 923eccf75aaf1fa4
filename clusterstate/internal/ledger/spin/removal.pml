/*
 * The rule of removal (ledger.go, write.go), for one key. `.ci/step models` checks it.
 *
 * Three members write, remove, merge late copies of each other, and restart empty or from an old file. Each process is a
 * new writer, so no number is used twice.
 *
 * Claim: a member has exactly those values that it has heard of, and that no operation of which it has heard has ended.
 *
 * The switch breaks a rule, and spin must then find an error:
 *   FORGET  a member forgets dead writes, as with tombstones that have a time limit
 */
#define MEMBERS 3
#define OPERATIONS 4

/* A set of operations is a bit mask. A member keeps seen and live. Only the check reads heard. */
typedef Ledger { byte seen; byte live; byte heard }
Ledger members[MEMBERS];
/* A delta on its way, or a file. */
Ledger copy;

/* The operations so far: their number, those that wrote a value, and what each has ended. */
byte count, values, endedBy[OPERATIONS];
byte ended, i;

inline check(l) {
	for (i : 0 .. OPERATIONS - 1) {
		ended = ended | (l.heard & (1 << i) -> endedBy[i] : 0)
	}
	assert(l.live == (l.heard & values & ~ended));
	ended = 0; i = 0
}

/* An operation ends all values that its member has, and may write a new one. */
inline operate(l, hasValue) {
	endedBy[count] = l.heard;
	l.seen = l.seen | (1 << count);
	l.heard = l.heard | (1 << count);
	l.live = hasValue << count;
	values = values | l.live;
	count++;
	check(l)
}

/* Each write goes one way, from unknown to live to dead, and a merge takes the later stage. */
inline merge(l) {
	l.live = (l.live & (copy.live | ~copy.seen)) | (copy.live & ~l.seen);
	l.seen = l.seen | copy.seen;
	l.heard = l.heard | copy.heard;
	check(l)
}

#define own members[_pid]

active [MEMBERS] proctype member() {
end:	do
	:: d_step { count < OPERATIONS -> operate(own, 1) }
	:: d_step { count < OPERATIONS -> operate(own, 0) }
	:: d_step { copy.seen = own.seen; copy.live = own.live; copy.heard = own.heard }
	:: d_step { merge(own) }
	/* A restart. If a merge follows, it is a start from a file. */
	:: d_step { own.seen = 0; own.live = 0; own.heard = 0 }
#ifdef FORGET
	:: d_step { own.seen = own.live }
#endif
	od
}
