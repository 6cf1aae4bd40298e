/** Displays times in the viewer's time zone, with UTC in the tooltip. */
import { now, tick } from "../state/clock.ts";
import { duration } from "../text/figures.ts";
import { distance, isHeld, moment, written } from "../text/times.ts";
import { LATE_MS } from "../pages/groups/diagnosis.ts";

interface TimeProps {
  readonly at: number | undefined;
}

export function Time({ at }: TimeProps) {
  return at === undefined ? <None /> : <time title={titleOf(at)}>{moment(at, now())}</time>;
}

/** Shows a relative time, such as "in 18 min" or "5 s ago". */
export function Distance({ at }: TimeProps) {
  return at === undefined ? <None /> : <time title={titleOf(at)}>{distance(at, tick.value)}</time>;
}

/** Shows the time elapsed since `at`, highlighted if it exceeds LATE_MS. */
export function Age({ at }: TimeProps) {
  if (at === undefined) return <None />;
  const ms = Math.max(tick.value - at, 100);
  return (
    <time class={ms > LATE_MS ? "bad" : undefined} title={titleOf(at)}>
      {duration(ms)}
    </time>
  );
}

export function None() {
  return <span class="dim">–</span>;
}

function titleOf(at: number): string {
  if (isHeld(at)) return "Waits for a batch, a signal or another run, not for a time";
  return `${written(at, "full")}\n${new Date(at).toISOString()}`;
}
