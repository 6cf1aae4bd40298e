/**
 * Closes the sockets of departed clients a few at a time. Node learns of thousands of disconnects in
 * one turn, and would run all their system calls and "close" listeners in that turn.
 *
 * A stream's `_final` and `_destroy` are the only places to delay that, because Node's HTTP server
 * ends its sockets by itself. Only a socket from which nothing more can be read is delayed. It emits
 * PEER_GONE meanwhile, for the cleanup that cannot wait, such as ending deliveries to it.
 */
import type { EventEmitter } from "node:events";
import { Socket } from "node:net";
import { CleanupQueue } from "../ports/cleanup-queue.ts";
import type { SchedulerClock } from "../ports/scheduler.ts";

/** The event of a socket whose "close" event is delayed. */
export const PEER_GONE = "peerGone";
/** Most of the work follows in callbacks after the slice, so it is limited by count. */
export const CLOSES_PER_SLICE = 32;

const queues = new WeakMap<SchedulerClock, CleanupQueue>();
/** A socket can be accepted again after a handover. */
const paced = new WeakSet<EventEmitter>();
const delayed = new WeakSet<EventEmitter>();

export function paceClose(socket: EventEmitter, clock: SchedulerClock): void {
  if (!(socket instanceof Socket) || paced.has(socket)) return;
  paced.add(socket);
  const { _final: shutDown, _destroy: destroy } = socket;
  let hasHadTurn = false;
  let waiting: (() => void) | undefined;
  const takeTurn = (): void => {
    hasHadTurn = true;
    waiting?.();
  };
  const inTurn = (step: () => void, canWait: boolean): void => {
    if (hasHadTurn || !canWait) return step();
    const isQueued = waiting !== undefined;
    // Destroying a socket replaces its shutdown.
    waiting = step;
    if (!isQueued) queueOf(clock).add(takeTurn);
    if (hasHadTurn) return;
    delayed.add(socket);
    socket.emit(PEER_GONE);
  };
  socket._final = (done) => inTurn(() => shutDown.call(socket, done), socket.readableEnded);
  socket._destroy = (error, done) => {
    const hasReadFailed = error !== null && "syscall" in error && error.syscall === "read";
    inTurn(() => destroy.call(socket, error, done), socket.readableEnded || hasReadFailed);
  };
}

/** Runs cleanup that can wait for a socket whose peer has left: at once, or later in a burst. */
export function paceCleanup(socket: EventEmitter, clock: SchedulerClock, run: () => void): void {
  if (paced.has(socket)) queueOf(clock).add(run);
  else run();
}

/** Returns whether the socket has emitted PEER_GONE. */
export function isPeerGone(socket: EventEmitter): boolean {
  return delayed.has(socket);
}

function queueOf(clock: SchedulerClock): CleanupQueue {
  let queue = queues.get(clock);
  if (queue === undefined) {
    const options = { operation: "closing connections", costMax: CLOSES_PER_SLICE };
    queues.set(clock, (queue = new CleanupQueue(clock, options)));
  }
  return queue;
}
