/**
 * Timing and limits of the election, in milliseconds. They determine how long a vLAN is without a switch:
 * lower values fail over faster, but mistake more stalls and packet loss for a dead host.
 */

/** Beat interval for standby and witnesses: twenty datagrams a second each, for at most nine hosts a vLAN. */
export const beatMs = 50
/** Beat interval for all others: two datagrams a second, so that a switch with 1,000 edges sends 2,000. */
export const slowBeatMs = 500
/**
 * Silence after which the active is suspected: one and a half beats. This exceeds normal jitter, and a refusal can
 * still arrive before the second beat is missed.
 */
export const suspectMs = 75
/** The same for hosts with slow beats: one and a half slow beats. */
export const slowSuspectMs = 750
/** Probe interval during a suspicion. */
export const probeMs = 50
export const slowProbeMs = 100
/** Silence after which standby and witnesses declare the active lost. Tolerates a stall of 300 ms. */
export const silenceTimeoutMs = 500
/**
 * Silence after which the standby declares the active lost although no witness confirms the loss. The takeover still
 * completes within a second.
 */
export const unconfirmedTimeoutMs = 850
/** Silence after which a witness votes that the active is lost: slightly before the standby's last probe. */
export const witnessTimeoutMs = 400
/**
 * Standby and witnesses declare the active lost if its beats arrive, but do not echo their messages for this
 * long. Normally an echo is at most two beats old, and during a stall of 300 ms one of four beats gets
 * through.
 */
export const echoTimeoutMs = 575
/** Silence after which a refusing active is lost: two missed beats, with tolerance for a late one. */
export const refusedTimeoutMs = 110
/** Probing time before a host with slow beats declares its active lost. */
export const slowProbeTimeoutMs = 500
/** Time for the active to answer when another host claims its role; at least three round trips. */
export const challengeTimeoutMs = 100
/** Age of an echo above which the peer no longer receives our messages: two and a half slow beats. */
export const echoMaxAgeMs = 1_250
/** Maximum wait for missing votes that could change the majority. */
export const voteTimeoutMs = 150
/** Extra delay of each further candidate: more than a claim needs to cross a continent. */
export const candidateStaggerMs = 150
/** Delay of claims by other candidates, so that the standby's claim arrives first. */
export const standbyHeadStartMs = 50
/** Time to listen after the start before claiming: answers arrive within a round trip. */
export const startupListenMs = 200
/** The same while no other candidate has answered: trunks need time to come up. */
export const noPeerListenMs = 1_000
/** Maximum age of a vote on whether an active exists. */
export const voteMaxAgeMs = 600
/** How long a new active sends every beat to hosts that do not follow it yet. */
export const initialFastBeatsMs = 1_000
/** Time to collect fresh reports of followers before two actives are compared. */
export const rivalSurveyMs = 100
/** Time without a sign after which a rival active counts as gone. */
export const rivalExpiryMs = 1_500
/** Time after which a handover is cancelled. */
export const handoverTimeoutMs = 1_000
/**
 * After a failover, the first candidate in the record's order gets the switch back once it has followed without a gap
 * for this long. A random part is added, so that the switches of one host do not all move at once. A longer delay keeps
 * frames on a longer path; a shorter one moves the switch each time an unstable host comes back.
 */
export const returnDelayMs = 60_000
export const returnJitterMs = 10_000
/** An answer is late after twice the usual round trip plus this time, and then counts as missed (reception.ts). */
export const lateAnswerMs = 100
/** A host hears another badly above this share of missed answers. A loss of 5 % in each direction stays below it. */
export const badMissedShare = 0.15
/** A host hears another well up to this share, which ordinary long paths meet. The wide gap keeps chance from moving a vSwitch. */
export const goodMissedShare = 0.03
/** The active asks for a trial (trial.ts) after this many bad surveys in a row. So one short outage moves nothing. */
export const badSurveysForTrial = 2
export const surveyMs = 2_000
/** How long the active repeats its request with each beat. */
export const trialRequestMs = 1_000
/** A trial has 150 probes for each edge. */
export const trialMs = 3_000
export const trialProbeMs = 20
/** Least time between the starts of two trials. An idle vLAN begins to rest in between. */
export const trialIntervalMs = 10_000
/** How long a former active still accepts its tags: data may arrive after the control packet that retired them. */
export const tagLingerMs = 150
/** Maximum time for which an edge accepts frames of its former active after a handover. */
export const formerTagMs = 1_500
/** Minimum interval between unscheduled answers to one peer. */
export const minReplyIntervalMs = 20
/**
 * Delay before the active repeats a beat to a follower that probed and has not answered; doubles each time, up to
 * `maxRepeatedBeats`. The first repeat comes after little more than a local round trip, because a host that stalled
 * once may stall again before its next beat. Both stalls together would last as long as a failure. Later repeats
 * outlast a burst of loss.
 */
export const repeatBeatMs = 1
export const maxRepeatedBeats = 3
/**
 * Hosts that can confirm to the standby that the active is lost: enough for a majority, at little cost in
 * beats.
 */
export const maxWitnesses = 8
/** Maximum number of hosts probed during a suspicion. */
export const maxProbed = 16
/** Interval at which a host extends its search for candidates: enough for a new trunk on a busy host. */
export const searchStepMs = 2_000
/** The same after it has lost the active and all candidates. Six steps then cover 63 hosts within two seconds. */
export const urgentSearchStepMs = 350
/**
 * The same while only the active is out of reach, and another host could relay to it. The steps are slow, because a busy
 * active looks the same, and more trunks would add to the load.
 */
export const relaySearchStepMs = 10_000
/**
 * The same while a candidate lives, and only its trunk is missing. Its daemon is then probably busy. Further candidates
 * would open trunks to all hosts, and spread the overload.
 */
export const patientSearchStepMs = 60_000
/** Most hosts that one step adds. All living ones among them open trunks to every host, until they meet each other. */
export const maxSearchStride = 64
/** Time for the first trunks of a new candidate, before it claims. */
export const newCandidateWaitMs = 400
/** A trunk that this host does not need ends after this time. */
export const spareTrunkMs = 60_000
/** Time without busy traffic after which a host or a trunk can rest (rest.ts). */
export const restAfterMs = 5_000
/** The active asks a follower to rest this long after it woke, and again this long after an objection. */
export const restAskMs = 1_000
export const restRetryMs = 2_250
/**
 * Where hosts can rest, a suspicion must last this long before other hosts are asked. Two lost beats then wake nobody,
 * and the votes still arrive before `silenceTimeoutMs`.
 */
export const askOthersMs = 100
/** A woken host votes that the active is lost after a round trip and this time without an answer. */
export const wokenVoteMs = 200
/** How long the active searches rapidly for a lost trunk: until a resting follower has noticed the loss, too. */
export const lostTrunkSearchMs = 25_000
/** A host or a trunk is busy from this number of frames in `busyReportMs`. Pings in both directions stay below it. */
export const busyFrames = 6
/** The same for frames for other hosts, or for all. They then cost as much as beats. */
export const busyFloodFrames = 40
export const busyReportMs = 1_000
/** A frame is followed by a probe if the peer has been silent for this long: on a busy trunk, and on a resting one. */
export const busySilenceMs = 100
export const restingSilenceMs = 900
/** All time-outs have room for this round trip. A host with a longer one is far, and time-outs add its round trip. */
export const nearRttMs = 250
/** Longest round trip that time-outs add. */
export const maxRttMs = 1_500
/** Higher counters are rejected. */
export const maxCounter: number = 2 ** 31
