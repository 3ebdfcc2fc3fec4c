/* The lease of one leader, and its replacement by its only follower.
 *
 * Covers: clock drift, late and lost heartbeats, late metadata, withheld leases, fencing for silence or for a refused connection, a new
 * controller, and moving the leadership from a live broker. In each tick of real time, each clock advances by SLOW or by FAST.
 * Leaves out: several heartbeats in flight, a deposed controller that still responds, the ELR, and the lease of the successor.
 * Follows: LeaseRule, BrokerLease, WithheldLeases, BrokerLifecycleMachine, BrokerSessions, FenceBroker, BrokerHeartbeat.
 *
 * With FIREWALL, a live broker's address may refuse connections. No acks=all record is lost then, and the old leader still stops within one
 * session. But until then two leaders serve, so acks=1 records can be lost and the latest offset can be stale.
 *
 * Broken variants:
 *   TRUSTS_REFUSAL        With FIREWALL, two leaders are still required never to serve after a fencing.
 *   IGNORES_DRIFT         The lease is as long as the session.
 *   LEASE_FROM_RECEIPT    The lease starts when the response arrives.
 *   FENCES_ON_DISCONNECT  A lost connection is enough to fence a broker.
 *   SHORTER_SESSION       A new controller has a shorter session timeout.
 *   UNFENCES_TOO_EARLY    A broker gets a lease again before it has read of its fencing.
 *   NEVER_WITHHOLDS       A broker uses a lease before it has read of the leadership that it lost.
 *   COMMITS_BY_LEASE      A leader with a lease drops its follower from the ISR without the controller.
 */
#include "common.pml"

#ifndef SESSION
#define SESSION 12      /* broker.session.timeout.ms */
#endif
#ifndef FIREWALL
#define FIREWALL 0
#endif

/* A drift of 20 %, so that a few ticks show it. */
#define SLOW 2
#define FAST 3
#ifdef IGNORES_DRIFT
#define LEASE SESSION
#else
#define LEASE (SESSION * SLOW / FAST)
#endif
#define RECORDS 2

#define less(timer, step) ((timer) > (step) -> (timer) - (step) : 0)

mtype = { idle, sent, granted, grantedAfterMetadata, rejected };

/* The controller. Timers count down to 0, by the clock of their owner. */
byte session = SESSION;
bool isFenced, isReplaced, isReplacedByFencing, followerInIsr = true;

/* The old leader. */
bool isAlive = true, leads = true, countsFollower = true;
byte lease = LEASE, withheld;
mtype heartbeat = idle;
byte offer;             /* what is left of the lease that the heartbeat in flight can give */
bool reportsReplacement;
byte logEnd, acknowledged;

/* The follower. */
byte followerEnd;

/* What only the checks know. */
byte grace = SESSION;   /* since the replacement, by the controller's clock */
bool wasRefusedAlive;

bool servesAfterFencing, servesTooLong, losesAcknowledged;

#define serves (isAlive && leads && lease > 0)

#ifdef TRUSTS_REFUSAL
#define isExcused false
#else
#define isExcused wasRefusedAlive
#endif

inline fence() {
  isFenced = true;
  session = 0;
  if :: followerInIsr && !isReplaced -> isReplaced = true; isReplacedByFencing = true :: else fi
}

inline tick(brokerStep, controllerStep) {
  lease = less(lease, brokerStep);
  withheld = less(withheld, brokerStep);
  offer = less(offer, brokerStep);
  session = less(session, controllerStep);
  if :: isReplaced -> grace = less(grace, controllerStep) :: else fi
}

active proctype time() {
end:
  do
  :: d_step { tick(SLOW, SLOW) }
  :: d_step { tick(SLOW, FAST) }
  :: d_step { tick(FAST, SLOW) }
  :: d_step { tick(FAST, FAST) }
  od
}

#ifdef UNFENCES_TOO_EARLY
#define isCaughtUp (!isReplaced || reportsReplacement || isFenced)
#else
#define isCaughtUp (!isReplaced || reportsReplacement)
#endif

active proctype controller() {
end:
  do
  :: d_step {
       heartbeat == sent ->
       session = SESSION;
       heartbeat = (isCaughtUp -> granted : (isFenced -> rejected : grantedAfterMetadata));
       isFenced = heartbeat == rejected
     }
  :: d_step { !isFenced && session == 0 -> fence() }
  :: d_step { !isFenced && !isAlive -> fence() }
  :: d_step { !isFenced && isAlive && FIREWALL -> wasRefusedAlive = true; fence() }
#ifdef FENCES_ON_DISCONNECT
  :: d_step { !isFenced -> fence() }
#endif
  /* Another controller takes over. */
#ifdef SHORTER_SESSION
  :: d_step { !isFenced -> session = SESSION / 2 }
#else
  :: d_step { !isFenced -> session = SESSION }
#endif
  /* A controlled shutdown, a reassignment or a requested election. */
  :: d_step { followerInIsr && !isReplaced -> isReplaced = true }
  /* AlterPartition, which the leader epoch guards. */
  :: d_step { followerInIsr && !isReplaced && isAlive -> followerInIsr = false }
  od
}

#ifdef LEASE_FROM_RECEIPT
#define offered LEASE
#else
#define offered offer
#endif

#ifdef NEVER_WITHHOLDS
#define mustWithhold false
#else
#define mustWithhold (heartbeat == grantedAfterMetadata && leads && offered > lease)
#endif

inline endHeartbeat() { heartbeat = idle; offer = 0; reportsReplacement = false }

active proctype leader() {
end:
  do
  :: d_step { isAlive && heartbeat == idle -> heartbeat = sent; offer = LEASE; reportsReplacement = !leads }
  :: d_step { heartbeat != idle -> endHeartbeat() }
  :: d_step {
       isAlive && heartbeat != idle && heartbeat != sent ->
       if
       :: heartbeat == rejected -> lease = 0; withheld = 0
       :: else -> if :: mustWithhold -> withheld = offered :: else -> lease = offered; withheld = 0 fi
       fi;
       endHeartbeat()
     }
  /* The metadata arrives. */
  :: d_step { isAlive && leads && isReplaced -> leads = false; lease = (withheld > lease -> withheld : lease); withheld = 0 }
  :: d_step { countsFollower && !followerInIsr -> countsFollower = false }
#ifdef COMMITS_BY_LEASE
  :: d_step { serves -> countsFollower = false }
#endif
  :: d_step { serves && logEnd < RECORDS -> logEnd++ }
  :: d_step { serves && acknowledged < (countsFollower -> followerEnd : logEnd) -> acknowledged++ }
  :: d_step { isAlive -> isAlive = false; lease = 0; withheld = 0 }
  od
}

/* The follower may go on fetching until it reads that it leads. It may also stop at any time. */
active proctype follower() {
end:
  do
  :: d_step { isAlive && leads && followerEnd < logEnd -> followerEnd++ }
  od
}

active proctype checks() {
end:
  do
  /* Invariant 8. Only the first of these needs a refused connection to mean a dead process. */
  :: d_step { serves && isReplacedByFencing && !isExcused -> forbid(servesAfterFencing, true) }
  :: d_step { serves && grace == 0 -> forbid(servesTooLong, true) }
  /* Invariant 1. */
  :: d_step { isReplaced && followerEnd < acknowledged -> forbid(losesAcknowledged, true) }
  od
}
