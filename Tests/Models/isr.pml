/* The ISR and the ELR of one partition, while its minimums and its flush policy change.
 *
 * Covers: min.insync.replicas, min.insync.racks, late metadata, updates of several records, AlterPartition responses that overtake the
 * metadata log, a replaced leader, and power loss. Each node may use either flush policy at any time, so no two need to agree.
 * Leaves out: the successor of broker 0 (elections.pml), reassignment, leases, repeated requests, and liveness, such as the response
 * that tells a follower to sync. A log is only a length.
 * Follows: LeaderMachine, FollowerMachine, UnsyncedTopics, PartitionPlan, MinInSyncReplicasChange, AlterPartition, RegisterBroker.
 *
 * Broken variants:
 *   SHRINK_FROM_RESPONSE     The leader takes a smaller ISR from a response.
 *   EXPANSION_FROM_RESPONSE  A leader below its minimum takes a larger ISR from a response.
 *   RESPONSE_IGNORES_RACKS   The same, if the leader lacks only racks.
 *   LEADER_IGNORES_RACKS     The leader commits in too few racks.
 *   LOWER_MINIMUM_KEEPS_ELR  A lower minimum takes effect before the ELR is cleared.
 *   SETTINGS_FIRST           The leader commits with an update's settings and the old partition state.
 *   PARTITION_FIRST          The leader commits with an update's partition state and the old settings.
 *   COUNTS_UNSYNCED_FETCH    A leader under fsync counts an unsynced fetch offset.
 *   KEEPS_UNSYNCED_PROGRESS  A leader that switches to fsync still counts the unsynced offsets of earlier fetches.
 *   IGNORES_NOTE             The controller judges an unclean stop by the present flush policy alone.
 *   NOTE_ENDS_BEFORE_FLUSH   A broker removes its note as soon as it switches to fsync.
 *   NOTE_ENDS_UNREPORTED     A restarted broker removes its note before it has registered.
 *   IGNORES_BROKER_EPOCH     The controller adds a replica to the ISR for what it fetched before a power loss.
 */
#include "common.pml"

#ifndef N
#define N 3             /* replicas; at most 4 */
#endif
#ifndef RECORDS
#define RECORDS 1
#endif
#ifndef CHANGES
#define CHANGES 5       /* records in the metadata log */
#endif
#ifndef MINIMUMS
#define MINIMUMS 1      /* whether the minimums change */
#endif
#ifndef CRASHES
#define CRASHES 0       /* power losses; with 0, every write is synced at once */
#endif

#define ALL (only(N) - 1)
/* Brokers 0 and 1 share a rack. */
#define racksOf(set) ((((set) & 3) != 0) + (((set) & 12) != 0))
#define meets(set, replicas, racks) (count(set) >= (replicas) && racksOf(set) >= (racks))
/* The brokers whose entry is at least `offset`. */
#define reach(ends, offset) ((ends[0] >= (offset)) | (ends[1] >= (offset)) << 1 | (ends[2] >= (offset)) << 2 | (ends[3] >= (offset)) << 3)

/* The controller. The ELR includes its unconfirmed members. A suspect is in neither set. */
byte isr = ALL, elr, minReplicas = 2, minRacks = 1, epoch, changes;
chan metadata = [CHANGES] of { byte, byte, byte, byte };

/* The leader, broker 0. */
byte knownIsr = ALL, knownMinReplicas = 2, knownMinRacks = 1, knownEpoch, highWatermark;
bool leads = true, usesFsync = true;
byte reportedEnd[4], reportedSyncedEnd[4];
byte countedUnderOs;    /* for KEEPS_UNSYNCED_PROGRESS */
byte outdated;          /* replicas whose report has an old broker epoch */
byte proposal, outdatedInProposal;
bool isAccepted;        /* the response is on its way */

/* The brokers. */
byte logEnd[4], syncedEnd[4];
byte noted;             /* brokers with a durable note that they counted unsynced records */
byte restarted;         /* brokers that lost power and have not registered again */
byte crashes;

bool candidateLacksRecord, committedUnsynced, committedInTooFewRacks;
hidden byte newMinReplicas, newMinRacks, newIsr, newEpoch, i;

#define mayWrite (changes < CHANGES)
#define counted (knownIsr | proposal)

inline publish() {
  changes++;
  if :: leads -> metadata!minReplicas, minRacks, isr, epoch :: else fi;
  printf("controller: minimum %d in %d racks, ISR %d, ELR %d\n", minReplicas, minRacks, isr, elr)
}

inline changeIsr(members, suspect) {
  newIsr = members;
  elr = (meets(newIsr, minReplicas, minRacks) -> 0 : (elr | isr) & ~newIsr & ~(suspect));
  isr = newIsr;
  epoch++;
  publish()
}

/* The ELR is cleared by a record of its own. If anything comes between the two records, the controller decides again. */
#ifdef LOWER_MINIMUM_KEEPS_ELR
#define mustClearElr false
#else
#define mustClearElr (elr && meets(isr, replicas, racks))
#endif
inline setMinimums() {
  if
  :: replicas == minReplicas && racks == minRacks
  :: else -> if :: mustClearElr -> elr = 0; epoch++ :: else -> minReplicas = replicas; minRacks = racks fi; publish()
  fi
}

active proctype controller() {
  byte replicas, racks;
end:
  do
  :: atomic {
       MINIMUMS && mayWrite ->
       select(replicas : 1 .. N);
       if :: racks = 1 :: N > 2 -> racks = 2 fi;
       d_step { setMinimums(); replicas = 0; racks = 0 }
     }
  :: d_step { mayWrite && proposal && knownEpoch == epoch && !outdatedInProposal -> isAccepted = true; changeIsr(proposal, 0) }
  :: d_step { proposal && knownEpoch == epoch && outdatedInProposal -> proposal = 0; outdatedInProposal = 0 }
  /* Invariant 1. A broker that lost power cannot lead before it registers. */
  :: d_step { !isSubset((isr | elr) & ~restarted, reach(logEnd, highWatermark)) -> forbid(candidateLacksRecord, true) }
  od
}

#ifdef LEADER_IGNORES_RACKS
#define hasMinimum (count(knownIsr) >= knownMinReplicas)
#else
#define hasMinimum meets(knownIsr, knownMinReplicas, knownMinRacks)
#endif

/* The replicas whose reports count up to `offset`. */
#ifdef COUNTS_UNSYNCED_FETCH
#define countsUnsynced (usesFsync -> ALL & ~only(0) : ALL)
#else
#define countsUnsynced (usesFsync -> countedUnderOs : ALL)
#endif
#define progress(offset) (reach(reportedSyncedEnd, offset) | reach(reportedEnd, offset) & countsUnsynced)
#define canCommit (has(knownIsr, 0) && hasMinimum && isSubset(counted, progress(highWatermark + 1)))

#if defined(SHRINK_FROM_RESPONSE)
#define trustsResponse hasMinimum
#elif defined(EXPANSION_FROM_RESPONSE)
#define trustsResponse isSubset(knownIsr, proposal)
#elif defined(RESPONSE_IGNORES_RACKS)
#define trustsResponse (isSubset(knownIsr, proposal) && count(knownIsr) >= knownMinReplicas)
#else
#define trustsResponse (isSubset(knownIsr, proposal) && hasMinimum)
#endif

inline commit() {
  highWatermark++;
  printf("leader: commits record %d with ISR %d\n", highWatermark, knownIsr);
  forbid(committedUnsynced, usesFsync && !isSubset(counted, reach(syncedEnd, highWatermark)));
  /* Invariant 3. */
  forbid(committedInTooFewRacks, racksOf(counted) < knownMinRacks)
}

inline adopt(members, partitionEpoch) {
  knownIsr = members;
  knownEpoch = partitionEpoch;
  proposal = 0; outdatedInProposal = 0; isAccepted = false
}

/* Resetting what is no longer read keeps the search small. A proposal that was sent can still be accepted. */
inline resign() {
  leads = false; usesFsync = true; isAccepted = false;
  knownIsr = 0; knownMinReplicas = 0; knownMinRacks = 0; countedUnderOs = 0; outdated = 0;
  for (i : 0 .. N - 1) { reportedEnd[i] = 0; reportedSyncedEnd[i] = 0 };
  do :: len(metadata) > 0 -> metadata?_, _, _, _ :: else -> break od;
  skip
}

inline applySettings() { knownMinReplicas = newMinReplicas; knownMinRacks = newMinRacks }
inline applyPartition() { if :: newEpoch > knownEpoch -> adopt(newIsr, newEpoch) :: else fi }

active proctype leader() {
end:
  do
  :: d_step { canCommit -> commit() }
  :: d_step {
       leads && isAccepted && trustsResponse ->
       printf("leader: takes ISR %d from the response\n", proposal);
       adopt(proposal, knownEpoch + 1)
     }
  /* An update has one record or several; only the state after the last one is applied. */
  :: atomic {
       leads && len(metadata) > 0 ->
       do
       :: len(metadata) > 1 -> metadata?_, _, _, _
       :: break
       od;
       d_step {
         metadata?newMinReplicas, newMinRacks, newIsr, newEpoch;
         printf("leader: applies minimum %d in %d racks, ISR %d\n", newMinReplicas, newMinRacks, newIsr);
#if defined(SETTINGS_FIRST)
         applySettings();
         if :: canCommit -> commit() :: else fi;
#elif defined(PARTITION_FIRST)
         applyPartition();
         if :: canCommit -> commit() :: else fi;
#endif
         applySettings();
         applyPartition();
         if :: !has(knownIsr, 0) -> resign() :: else fi
       }
     }
  :: d_step { CRASHES && leads -> usesFsync = !usesFsync; printf("leader: fsync is %d\n", usesFsync) }
  od
}

#define me (_pid - 2)
#define isRegistered (!has(restarted, me))

#if defined(NOTE_ENDS_BEFORE_FLUSH)
#define mayRemoveNote isRegistered
#elif defined(NOTE_ENDS_UNREPORTED)
#define mayRemoveNote (syncedEnd[me] == logEnd[me])
#else
#define mayRemoveNote (syncedEnd[me] == logEnd[me] && isRegistered)
#endif

#ifdef IGNORES_NOTE
#define suspects 0
#else
#define suspects (noted & only(me))
#endif

/* A follower's fetch, or the leader's look at its own log. Only a broker under os reports more than it has synced. */
inline report(offset) {
  reportedEnd[me] = offset;
  reportedSyncedEnd[me] = syncedEnd[me];
  outdated = outdated & ~only(me);
#ifdef KEEPS_UNSYNCED_PROGRESS
  countedUnderOs = countedUnderOs & ~only(me) | (!usesFsync && me != 0) << me;
#endif
  noted = noted | (offset > syncedEnd[me]) << me;
  printf("broker %d: reports offset %d, synced to %d\n", me, offset, syncedEnd[me])
}

active [N] proctype broker() {
end:
  do
  :: d_step {
       leads && isRegistered && logEnd[me] < (me == 0 -> RECORDS : logEnd[0]) ->
       logEnd[me]++;
#if !CRASHES
       syncedEnd[me]++;
       report(logEnd[me])
#endif
     }
  :: d_step { mayWrite && has(isr, me) -> changeIsr(isr & ~only(me), 0) }
  :: d_step {
       leads && me != 0 && !proposal && (has(knownIsr, me) || has(progress(highWatermark), me)) ->
       proposal = knownIsr ^ only(me);
#ifndef IGNORES_BROKER_EPOCH
       outdatedInProposal = outdated & proposal;
#endif
       printf("leader: proposes ISR %d\n", proposal)
     }
#if CRASHES
  :: d_step { syncedEnd[me] < logEnd[me] -> syncedEnd[me] = logEnd[me] }
  :: d_step { leads && isRegistered -> report(syncedEnd[me]) }
  :: d_step { leads && isRegistered && logEnd[me] > syncedEnd[me] -> report(logEnd[me]) }
  :: d_step { has(noted, me) && mayRemoveNote -> noted = noted & ~only(me); printf("broker %d: removes its note\n", me) }
  :: d_step {
       crashes < CRASHES ->
       crashes++;
       logEnd[me] = syncedEnd[me];
       restarted = restarted | only(me);
       if :: me == 0 -> resign() :: else fi;
       printf("broker %d: loses power\n", me)
     }
  :: d_step {
       mayWrite && !isRegistered ->
       printf("broker %d: registers, note %d\n", me, has(noted, me));
       restarted = restarted & ~only(me);
       outdated = outdated | only(me);
#ifndef IGNORES_BROKER_EPOCH
       outdatedInProposal = outdatedInProposal | proposal & only(me);
#endif
       if :: has(isr | elr, me) -> changeIsr(isr & ~only(me), suspects) :: else fi
     }
#endif
  od
}
