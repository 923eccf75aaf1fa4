/*
 * One link (link.go, backlog.go, receiver.go), for one writer with WRITES writes. `.ci/step models` checks it.
 *
 * Both ends learn of writes and of their ends from other members at any time. Each request and each reply can be lost.
 *
 * Claim: a delta builds only on writes that the receiver has seen. After it, the receiver has all that the sender had
 * when it made the delta.
 *
 * The model has no pages, turns or restarts of the receiver, and fingerprints never collide.
 *
 * Each switch breaks a rule, and spin must then find an error:
 *   LATE_HEAD   the head in a reply is of a later instant than its fingerprint
 *   NO_REPEAT   a failed request is not repeated
 *   HEAD_ALONE  the reply to a request for the turn raises `has` without a comparison
 */
#define WRITES 4

/* A set of writes is a bit mask. */
#define UPTO(number) ((1 << (number)) - 1)
#define MIN(a, b) ((a) < (b) -> (a) : (b))
#define MAX(a, b) ((a) > (b) -> (a) : (b))

typedef Writer { byte head; byte live }
Writer sender, receiver;

/* The debt: the writes above has, and the ends in a set. Without a debt, the receiver counts as up to date. */
bool isOwed;
byte has, ends;

inline beginDebt() {
	if
	:: !isOwed -> isOwed = true; has = sender.head
	:: else
	fi
}

inline dropDebt() { isOwed = false; has = 0; ends = 0 }

/* Ends above has are not noted: those writes are owed as they are. */
inline oweEnds(writes) { beginDebt(); ends = ends | ((writes) & UPTO(has)) }

/* Of the covered writes, exactly those in alive are live. */
inline merge(w, upTo, alive, covered) {
	w.live = (w.live & (alive | ~(covered))) | (alive & ~UPTO(w.head));
	w.head = MAX(w.head, upTo)
}

/* The next write can have ended before it arrives. */
inline learnWrite(w) {
	if
	:: w.live = w.live | (1 << w.head)
	:: skip
	fi;
	w.head++
}

inline learnEnd(w) { select(write : 0 .. WRITES - 1); write = w.live & (1 << write); w.live = w.live & ~write }

active proctype otherMembers() {
	byte write;
end:	do
	:: atomic { sender.head < WRITES -> beginDebt(); learnWrite(sender) }
	:: atomic { receiver.head < WRITES -> learnWrite(receiver) }
	:: atomic { learnEnd(sender); if :: write -> oweEnds(write) :: else fi; write = 0 }
	:: atomic { learnEnd(receiver); write = 0 }
	/* The link in the other direction. What it brings is not owed. */
	:: d_step { merge(sender, receiver.head, receiver.live, UPTO(receiver.head)) }
	od
}

/* A question has no effect, so only the repetition that gets a reply matters. The live set stands for its fingerprint. */
inline ask() {
#ifdef LATE_HEAD
	live = receiver.live;
	head = receiver.head
#else
	d_step { live = receiver.live; head = receiver.head }
#endif
}

inline forgetReply() { head = 0; live = 0 }

/* compareWrites asks how far the receiver is, and compares the writes above from up to there. */
inline compareWrites() {
	ask();
	atomic {
		beginDebt();
		has = MIN(to, head);
		range = UPTO(has) & ~UPTO(from);
#ifdef HEAD_ALONE
		range = (from > 0 -> 0 : range);
#endif
		if
		:: has == sender.head && !ends -> dropDebt()
		:: else
		fi;
		if
		:: !((sender.live ^ live) & range) -> range = 0
		:: (sender.live ^ live) & range -> oweEnds(range); range = 0
		:: (sender.live ^ live) & range /* the range is large, so the link asks for its parts */
		fi;
		forgetReply(); from = 0; to = 0
	}
	if
	:: range -> ask(); d_step { if :: (sender.live ^ live) & range -> oweEnds((sender.live ^ live) & range) :: else fi; forgetReply(); range = 0 }
	:: else
	fi
}

inline compareWriters() {
	ask();
	if
	:: d_step { head == sender.head && live == sender.live -> forgetReply() }
	:: d_step { head == 0 && sender.head > 0 -> beginDebt(); has = 0 }
	:: d_step { head > 0 && (head != sender.head || live != sender.live) -> forgetReply(); to = sender.head }
		compareWrites()
	fi
}

inline deliver() {
	d_step {
		assert(from <= receiver.head);
		merge(receiver, head, live, range);
		assert(!(receiver.live & UPTO(head) & ~live))
	}
}

inline sendDelta() {
	d_step {
		beginDebt();
		from = has; head = sender.head; live = sender.live; range = ends | (UPTO(head) & ~UPTO(has));
		dropDebt()
	}
	do
	:: deliver() /* the reply is lost */
	:: deliver(); break
#ifdef NO_REPEAT
	:: break /* the request is lost */
#endif
	od;
	atomic { forgetReply(); from = 0; range = 0 }
}

active proctype link() {
	/* These hold the open request, or its reply. They are zero in between, which saves states. */
	byte from, to, head, live, range;
	do
	:: d_step { dropDebt() } /* a new link, or one that was refused */
		compareWriters();
		do
		:: d_step { isOwed && has < sender.head -> from = has; to = sender.head } /* a request for the turn */
			compareWrites()
		:: sendDelta()
		:: break
		od
	od
}
