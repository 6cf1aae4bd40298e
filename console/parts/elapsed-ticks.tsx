/** The labels of a linear time axis: its start, and the time since then. */
import { now } from "../state/clock.ts";
import { formatDuration } from "../text/numbers.ts";
import { formatShortTime } from "../text/times.ts";

export function ElapsedTicks({ from, length }: { readonly from: number; readonly length: number }) {
  return (
    <div class="ticks">
      <b class="first">{formatShortTime(from, now())}</b>
      {[0.3, 0.6, 0.9].map((share) => (
        <span aria-hidden="true" style={{ left: `${share * 100}%` }}>
          +{formatDuration(share * length)}
        </span>
      ))}
    </div>
  );
}
