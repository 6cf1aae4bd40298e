/**
 * Streams a topic's activity (events that fire, are acknowledged, fail and so on) as Server-Sent
 * Events. Notices are dropped for a slow client.
 */
import { PassThrough } from "node:stream";
import type { CronosError } from "../../../base/errors.ts";
import type { MonitoringSession } from "../../../engine/monitor/monitoring-session.ts";
import type { Clock } from "../../../ports/clock.ts";
import { startHeartbeat } from "../heartbeat.ts";
import { toHttpError } from "../http-errors.ts";
import type { RouteResult } from "../route.ts";

const waitingBytesMax = 256 * 1024;

export function streamTopicActivity(
  monitor: MonitoringSession,
  topic: string,
  clock: Clock,
): RouteResult {
  const body = new PassThrough({ highWaterMark: waitingBytesMax });
  let missed = 0;
  const end = (error?: CronosError): void => {
    const last = error === undefined ? {} : toHttpError(error).body;
    if (body.writable) body.end(`event: end\ndata: ${JSON.stringify(last)}\n\n`);
  };
  const stop = monitor.watch(topic, {
    ended: end,
    notice(notice) {
      missed += notice.skipped ?? 0;
      if (!body.writable || body.writableNeedDrain) {
        missed++;
        return;
      }
      const data = JSON.stringify(missed === 0 ? notice : { ...notice, skipped: missed });
      missed = 0;
      body.write(`event: ${notice.kind}\ndata: ${data}\n\n`);
    },
  });
  const heart = startHeartbeat(body, clock, ": still here\n\n");
  body.once("close", () => {
    heart.cancel();
    stop();
  });
  body.write(": watching\n\n");
  return { status: 200, body, contentType: "text/event-stream", finish: () => end() };
}
