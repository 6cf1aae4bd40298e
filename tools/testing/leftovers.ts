/**
 * Describes what keeps a test process alive after its last test. An async hook would slow down
 * every promise of the tests, so recording begins only when they have ended. That still finds the
 * usual causes: a loop that retries or reconnects, an interval, a socket, a child process.
 */
import { createHook, executionAsyncResource } from "node:async_hooks";
import { ChildProcess } from "node:child_process";
import { Server, Socket } from "node:net";

const CALLBACK_CHARACTERS_MAX = 300;
const STACK_FRAMES = 20;

/** Node has no public interface to a timer's delay and callback, or to the open handles. */
interface Timer extends NodeJS.Timeout {
  readonly _idleTimeout: number;
  readonly _destroyed: boolean;
}

interface WithHandles {
  _getActiveHandles?(): unknown[];
}

/** Returns a function that describes what is running when it is called. */
export function watchLeftovers(): () => string {
  const origins = new Map<Timer, string>();
  Error.stackTraceLimit = STACK_FRAMES;
  createHook({
    init(...[, type, , resource]) {
      if (type === "Timeout") origins.set(resource as Timer, `created\n${callers()}`);
    },
    before() {
      const resource = executionAsyncResource();
      if (!isTimer(resource) || origins.has(resource)) return;
      const callback = String(resource._onTimeout).slice(0, CALLBACK_CHARACTERS_MAX);
      origins.set(resource, `that calls ${callback}`);
    },
  }).enable();
  return () => {
    const timers = [...origins]
      .filter(([timer]) => timer.hasRef() && !timer._destroyed)
      .map(([timer, origin]) => `A timer of ${timer._idleTimeout} ms ${origin}`);
    const handles = ((process as WithHandles)._getActiveHandles?.() ?? []).flatMap(describeHandle);
    return [process.getActiveResourcesInfo().join(", "), ...timers, ...handles].join("\n");
  };
}

function isTimer(resource: object): resource is Timer {
  return "_onTimeout" in resource;
}

function callers(): string {
  const frames = (new Error("Stack").stack ?? "").split("\n").slice(1);
  return frames.filter((frame) => !/node:|leftovers\.js/.test(frame)).join("\n");
}

function describeHandle(handle: unknown): string[] {
  if (handle instanceof ChildProcess) return [`The process ${handle.spawnargs.join(" ")}`];
  if (handle instanceof Server) return [`A server at ${JSON.stringify(handle.address())}`];
  if (handle instanceof Socket && handle.remotePort !== undefined) {
    return [`A connection to ${handle.remoteAddress}:${handle.remotePort}`];
  }
  return [];
}
