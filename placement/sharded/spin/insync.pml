/*
 * The in-sync set of one shard (tenure_rules.go), with one key and three replicas. `.ci/step models` checks it.
 *
 * At any time the lock can pass to any member, and the holder can give up on any replica. One message can arrive at any later
 * time. The disk of replica 0 can be emptied, or restored from a backup. If that has the recorded epoch, the model assumes
 * that another replica with that epoch exists, and that a holder without a witness reaches all that are in sync (tenure_witness.go).
 *
 * Claim: neither an answer nor an in-sync replica is older than an earlier answer. So no write is lost, and no deleted key returns.
 *
 * The model takes the lock from the quorum, and has neither buckets, torn writes nor recoveries.
 *
 * Each switch breaks a rule, and spin must then find an error:
 *   BY_NAME        the set is a list of stores, which have no epochs
 *   MERGE_STALE    a stale replica keeps a key that the holder lacks
 *   EARLY_EPOCH    a replica gets the epoch before the holder's entries
 *   EARLY_CONFIRM  the holder goes on without a replica before the quorum knows that
 *   NO_OWN_EPOCH   a new holder serves under the epoch of the last one
 *   EARLY_FORGET   a deletion is forgotten before all replicas have it
 *   NO_WITNESS     a holder relies on a replica that has restarted
 *   NO_SESSIONS    a replica takes messages of an earlier session
 */
#define TENURES 3
#define EPOCHS 3

/* The key is written, and then deleted. An entry is the number of its write, or 0 if there is none. */
#define VALUE 1
#define DELETION 2

#define BIT(r) (1 << (r))
#define MAX(a, b) ((a) > (b) -> (a) : (b))
#define ALL(condition) ((!(awaited & 1) || condition(0)) && (!(awaited & 2) || condition(1)) && (!(awaited & 4) || condition(2)))
#define HAS_ENTRY(r) (!(behind & BIT(r)))
#define HAS_EPOCH(r) (stored & BIT(r))

byte entry[3], epoch[3] = 1;
byte recorded = 1, epochs = 1, writes, answered;
byte backupEntry, backupEpoch = 1;
bool hasLostDisk;

/* Replica 0 is a recent backup, and has got no epoch since. */
bool isRestored;
#define IS_HEARD(r) (!IS_CURRENT(r) || (awaited & BIT(r)))

#ifdef BY_NAME
byte names = 7;
#define IS_CURRENT(r) ((names & BIT(r)) && epoch[r] > 0)
#else
#define IS_CURRENT(r) (epoch[r] >= recorded)
#endif

mtype = { surveying, gathering, recording, serving, due, offered, done };
mtype phase = serving, state = done;

/* Sets of replicas, as the holder knows them. It awaits its own, too. */
byte tenures = 1, holder, awaited = 7, sessions = 7, behind, stored;
bool hasEvicted, hasWitness;

/* The deletion is from before the latest epoch. */
bool isDeletionOld;
#define NEEDS_RENEWAL (state == done && entry[holder] == DELETION && !isDeletionOld)

/* A message that overwrites replica 0, and is late. */
bool isLate;
byte lateEntry;

inline open(r) {
	sessions = sessions | BIT(r);
#ifdef NO_SESSIONS
	skip
#else
	if
	:: r == 0 -> isLate = false; lateEntry = 0
	:: else
	fi
#endif
}

inline await(r) { awaited = awaited | BIT(r); state = due; stored = 0; isDeletionOld = false }

inline step(r) {
	if
	:: IS_CURRENT(r) && !(r == 0 && isRestored) -> assert(entry[r] >= answered || entry[r] == 0 && writes == DELETION)
	:: tenures < TENURES ->
		tenures++; holder = r; phase = surveying; sessions = 0; awaited = 0; behind = 0; hasEvicted = false; hasWitness = false;
		open(r); await(r)
	:: phase == surveying && IS_CURRENT(r) -> open(r); entry[holder] = (IS_CURRENT(holder) -> MAX(entry[holder], entry[r]) : entry[r]);
		hasWitness = (r != 0 || !isRestored); phase = gathering
	:: phase == gathering && IS_CURRENT(r) && !(awaited & BIT(r)) ->
		open(r); entry[holder] = MAX(entry[holder], entry[r]); await(r); behind = awaited & ~BIT(holder)
	:: (phase == recording || phase == serving) && !(awaited & BIT(r)) ->
		open(r);
		if
		:: r == 0 -> isLate = true; lateEntry = entry[holder]; sessions = sessions & ~1
#ifdef MERGE_STALE
		:: entry[r] = MAX(entry[r], entry[holder]); await(r)
#endif
#ifdef EARLY_EPOCH
		:: epoch[r] = epochs
#endif
		:: entry[r] = entry[holder]; await(r)
		fi
	:: phase != gathering && (behind & sessions & BIT(r)) -> entry[r] = MAX(entry[r], entry[holder]); behind = behind & ~BIT(r)
	:: state == offered && (awaited & sessions & BIT(r)) && HAS_ENTRY(r) -> epoch[r] = epochs; stored = stored | BIT(r);
		isRestored = (isRestored && r != 0)
	:: r != holder && (awaited & BIT(r)) ->
		awaited = awaited & ~BIT(r); sessions = sessions & ~BIT(r); behind = behind & ~BIT(r); state = due; stored = 0;
		isDeletionOld = false;
#ifdef EARLY_CONFIRM
		skip
#else
		hasEvicted = true
#endif
#ifdef EARLY_FORGET
	:: phase == serving && r == holder && entry[r] == DELETION -> entry[r] = 0; behind = 0
#endif
	:: phase == serving && state == done && isDeletionOld && (awaited & sessions & BIT(r)) && entry[r] == DELETION -> entry[r] = 0
	fi
}

active proctype shard() {
end:
	do
	:: atomic { step(0) }
	:: atomic { step(1) }
	:: atomic { step(2) }
#ifdef NO_WITNESS
	:: d_step { phase == gathering -> phase = recording; hasWitness = false }
#else
	:: d_step { phase == gathering && (hasWitness || IS_HEARD(1) && IS_HEARD(2)) -> phase = recording; hasWitness = false }
#endif
#ifdef NO_OWN_EPOCH
	:: d_step { phase == recording -> phase = serving }
#endif
	:: d_step {
		(phase == recording || phase == serving) && (state == due || NEEDS_RENEWAL) && epochs < EPOCHS ->
		epochs++; state = offered; isDeletionOld = (entry[holder] == DELETION)
	}
	:: d_step {
		state == offered && ALL(HAS_EPOCH) -> recorded = epochs; state = done; stored = 0; hasEvicted = false;
#ifdef BY_NAME
		names = awaited;
#endif
		backupEpoch = (backupEpoch > 1 && backupEpoch < recorded -> 1 : backupEpoch); /* all stale epochs are alike */
		phase = serving
	}
	:: d_step { phase == serving && writes < DELETION -> writes++; entry[holder] = writes; behind = awaited & ~BIT(holder) }
	:: d_step {
		phase == serving && !hasEvicted && ALL(HAS_ENTRY) ->
		if
		:: entry[holder] == 0 && answered > 0 -> assert(writes == DELETION); answered = DELETION
		:: else -> assert(entry[holder] >= answered); answered = entry[holder]
		fi
	}
	:: d_step { isLate -> entry[0] = lateEntry; isLate = false; lateEntry = 0 }
	:: d_step { !hasLostDisk -> backupEntry = entry[0]; backupEpoch = epoch[0] }
	:: atomic {
		!hasLostDisk && holder == 1 -> /* holder 2 is symmetric */
		if
		:: backupEpoch < recorded -> entry[0] = backupEntry; epoch[0] = backupEpoch
		:: backupEpoch >= recorded && backupEntry != entry[0] && (IS_CURRENT(1) || IS_CURRENT(2)) ->
			entry[0] = backupEntry; epoch[0] = backupEpoch; isRestored = true
		:: entry[0] = 0; epoch[0] = 0
		fi;
		hasLostDisk = true; backupEntry = 0; backupEpoch = 0; sessions = sessions & ~1; isLate = false; lateEntry = 0
	}
	od
}
