/**
 * The time range picker. The range is stored in the URL parameters `from` and `to`, as Unix ms or
 * as relative times such as -1h.
 */
import { Button } from "../../parts/button.tsx";
import { Dialog, open } from "../../parts/dialog.tsx";
import type { Form } from "../../parts/dialog.tsx";
import { TimeField, typedTime } from "../../parts/fields.tsx";
import { here, param, replace } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { useShortcuts } from "../../state/shortcuts.ts";
import { copy } from "../../state/take-away.ts";
import { moment } from "../../text/times.ts";
import { parseTime } from "../../text/typed-times.ts";

const HOUR_MS = 3_600_000;

export function chosenSpan(): {
  readonly from: number | undefined;
  readonly to: number | undefined;
} {
  const time = now();
  const [from, to] = ["from", "to"].map((name) => parseTime(param(name) ?? "", time));
  return { from, to };
}

/** Shows the selected time range. The keys [ and ] shift the range by its own length. */
export function TimeRange({ unset = "Any time" }: { readonly unset?: string }) {
  const { from, to } = chosenSpan();
  const shift = (side: 1 | -1) => (): void => {
    if (from === undefined)
      return replace(
        here({
          from: now() + Math.min(side, 0) * HOUR_MS,
          to: now() + Math.max(side, 0) * HOUR_MS,
        }),
      );
    const end = to ?? Math.max(now(), from + 1000);
    replace(here({ from: from + side * (end - from), to: end + side * (end - from) }));
  };
  useShortcuts([
    { key: "[", label: "earlier", run: shift(-1) },
    { key: "]", label: "later", run: shift(1) },
  ]);
  const [begin, end] = [from, to].map((time) => time && moment(time, now()));
  const text =
    begin && end ? `${begin} – ${end}` : begin ? `From ${begin}` : end ? `Until ${end}` : unset;
  return (
    <span class="choice">
      <Button onClick={() => open(<Edit />)}>{text}</Button>
      {text !== unset && (
        <Button label={unset} onClick={() => replace(here({ from: undefined, to: undefined }))}>
          ×
        </Button>
      )}
    </span>
  );
}

function Edit() {
  const span = chosenSpan();
  const initial = (name: "from" | "to"): string | undefined =>
    /^\d+$/.test(param(name) ?? "") ? new Date(span[name] ?? 0).toISOString() : param(name);
  const show = async (form: Form): Promise<string> => {
    const [from, to] = [form("from"), form("to")].map((text) => {
      const time = text.trim() === "" ? undefined : typedTime(text, "last");
      // Relative times stay relative in the URL.
      return time === undefined || /^\s*\d+[-:]/.test(text) ? time : text.trim();
    });
    replace(here({ from, to }));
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
export function copyLink(span = chosenSpan()): void {
  copy(new URL(here(span), location.href).href, "Link");
}
