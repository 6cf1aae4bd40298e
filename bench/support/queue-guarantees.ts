/** The table of each queue's guarantees, which is printed to put the measurements in context. */

export const guarantees: readonly (readonly string[])[] = [
  ["", "CronosDB", "BullMQ", "beanstalkd"],
  [
    "an answered publish is durable",
    "yes: fsync per group commit",
    "with AOF always; everysec: up to about 1 s lost; no AOF: all since the last snapshot",
    "with a binlog and `-f 0`, as here: fsync per job, though one that fails is only logged; " +
      "default: up to 50 ms lost; no binlog: all",
  ],
  [
    "the same id again",
    "refused for 168 h (a setting), exact, across restarts; the first one's offset is answered",
    "ignored while the job exists; here it is removed when done, and the id with it",
    "no ids of the publisher: every put is a new job",
  ],
  ["due times", "any, in ms", "any, in ms", "whole seconds from the put"],
  [
    "a consumer dies",
    "at least once: redelivered when its connection breaks or the ack timeout passes, with " +
      "backoff, then a dead letter",
    "at least once: its lock expires (30 s), once; stalled a second time, the job fails",
    "at least once: ready again when its connection breaks or the job's time to run passes, " +
      "without limit",
  ],
  [
    "a consumer fails",
    "5 retries with backoff, then a dead letter (defaults)",
    "no retry unless the job asks for attempts; then the failed set",
    "it says what happens: released after a delay, or buried until somebody kicks it",
  ],
  [
    "who receives",
    "every consumer group its own copy; replay by time or offset",
    "one worker; a job that is done is gone, or kept as a record",
    "one worker; a job that is done is gone",
  ],
  [
    "order",
    "due time within a topic partition",
    "due time, then the order of adding",
    "of what is due: priority, then the order of putting",
  ],
  ["pending events live", "on disk", "in the memory of Redis", "in the memory of beanstalkd"],
];
