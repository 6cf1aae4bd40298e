/**
 * The time range picker. The range is stored in the URL parameters `from` and `to`, as Unix ms or
 * as relative times such as -1h.
 */
import { Button } from "../../parts/button.tsx";
import { Dialog, openDialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { TimeField, parseTimeField } from "../../parts/fields.tsx";
import { currentUrlWith, urlParam, replaceUrl } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { useShortcuts } from "../../state/shortcuts.ts";
import { copyToClipboard } from "../../state/copy-and-download.ts";
import { formatShortTime } from "../../text/times.ts";
import { parseTime } from "../../text/parse-time.ts";

const HOUR_MS = 3_600_000;

export function selectedTimeRange(): {
  readonly from: number | undefined;
  readonly to: number | undefined;
} {
  const time = now();
  const [from, to] = ["from", "to"].map((name) => parseTime(urlParam(name) ?? "", time));
  return { from, to };
}

/** Shows the selected time range. The keys [ and ] shift the range by its own length. */
export function TimeRange({ unset = "Any time" }: { readonly unset?: string }) {
  const { from, to } = selectedTimeRange();
  const shift = (side: 1 | -1) => (): void => {
    if (from === undefined)
      return replaceUrl(
        currentUrlWith({
          from: now() + Math.min(side, 0) * HOUR_MS,
          to: now() + Math.max(side, 0) * HOUR_MS,
        }),
      );
    const end = to ?? Math.max(now(), from + 1000);
    replaceUrl(currentUrlWith({ from: from + side * (end - from), to: end + side * (end - from) }));
  };
  useShortcuts([
    { key: "[", label: "earlier", run: shift(-1) },
    { key: "]", label: "later", run: shift(1) },
  ]);
  const [begin, end] = [from, to].map((time) => time && formatShortTime(time, now()));
  const text =
    begin && end ? `${begin} – ${end}` : begin ? `From ${begin}` : end ? `Until ${end}` : unset;
  return (
    <span class="choice">
      <Button onClick={() => openDialog(<Edit />)}>{text}</Button>
      {text !== unset && (
        <Button
          label={unset}
          onClick={() => replaceUrl(currentUrlWith({ from: undefined, to: undefined }))}
        >
          ×
        </Button>
      )}
    </span>
  );
}

function Edit() {
  const span = selectedTimeRange();
  const initial = (name: "from" | "to"): string | undefined =>
    /^\d+$/.test(urlParam(name) ?? "") ? new Date(span[name] ?? 0).toISOString() : urlParam(name);
  const show = async (form: FormValueGetter): Promise<string> => {
    const [from, to] = [form("from"), form("to")].map((text) => {
      const time = text.trim() === "" ? undefined : parseTimeField(text, "last");
      // Relative times stay relative in the URL.
      return time === undefined || /^\s*\d+[-:]/.test(text) ? time : text.trim();
    });
    replaceUrl(currentUrlWith({ from, to }));
    return "";
  };
  return (
    <Dialog title="Time range" action="Show" onSubmit={show}>
      <TimeField
        label="From"
        name="from"
        initial={initial("from")}
        side="last"
        hint="Such as -1h, 09:30 or 2030-01-31 12:00"
      />
      <TimeField
        label="To"
        name="to"
        initial={initial("to")}
        side="last"
        hint="Such as now or +2h; empty for no end"
      />
    </Dialog>
  );
}

/** Copies a link to this page with absolute times, so that it shows the same range later. */
export function copyLink(span = selectedTimeRange()): void {
  copyToClipboard(new URL(currentUrlWith(span), location.href).href, "Link");
}
