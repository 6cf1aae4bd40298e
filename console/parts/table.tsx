/**
 * A virtualized table. All rows have the same height, so a long table renders only the rows near
 * the viewport. On a narrow screen, each row wraps to two lines.
 */
import { useSignal } from "@preact/signals";
import type { Signal } from "@preact/signals";
import { Fragment } from "preact";
import type { ComponentChildren, RefObject } from "preact";
import { useEffect, useRef } from "preact/hooks";

/** The number of rows rendered at a time, and the step by which that window moves. */
const WINDOW = 200;
const STEP = 50;

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** "number" is right-aligned, "wide" takes the remaining width, and "action" hides its title. */
  readonly kind?: "number" | "wide" | "action";
  /** Whether the column is hidden on narrow screens. */
  readonly isSpare?: boolean;
  /** Header content to show instead of the title. */
  readonly head?: ComponentChildren;
}

export type Selection = Signal<ReadonlySet<string>>;

export interface TableProps<Row> {
  readonly label: string;
  readonly columns: readonly (Column<Row> | false)[];
  readonly rows: readonly Row[];
  readonly keyOf?: (row: Row) => string;
  /** The keys of the selected rows. If set, each row gets a checkbox. */
  readonly selection?: Selection | undefined;
  readonly isOpen?: (row: Row) => boolean;
  /** Renders the details below an expanded row. */
  readonly details?: (row: Row) => ComponentChildren;
  /** In "lanes", the wide column holds a chart. A "data" table stays a grid on narrow screens. */
  readonly kind?: "lanes" | "data";
}

export function Table<Row>(props: TableProps<Row>) {
  const { label, rows, keyOf, selection, isOpen, details, kind } = props;
  const body = useRef<HTMLTableSectionElement>(null);
  const { first, height } = useWindow(body, rows.length);
  const columns = [
    selection && keyOf && checkboxColumn({ rows, keyOf, selection }),
    ...props.columns,
  ].filter((each) => !!each);
  const gap = (length: number) =>
    length > 0 && <tr aria-hidden="true" class="gap" style={{ height: `${length * height}px` }} />;
  return (
    // A data grid may overflow and contain no links, so it must be focusable for keyboard
    // scrolling.
    <div class="table" tabIndex={kind === "data" ? 0 : undefined}>
      <table class={kind} aria-label={label} aria-rowcount={rows.length + 1}>
        <thead>
          <tr>
            {columns.map((column) => (
              <th scope="col" class={classOf(column)}>
                {column.head ??
                  (column.kind === "action" ? (
                    <span class="unseen">{column.title}</span>
                  ) : (
                    column.title
                  ))}
              </th>
            ))}
          </tr>
        </thead>
        <tbody ref={body}>
          {gap(first)}
          {rows.slice(first, first + WINDOW).map((row, at) => (
            <Fragment key={keyOf?.(row) ?? first + at}>
              <tr
                data-row
                aria-rowindex={first + at + 2}
                class={isOpen?.(row) ? "open" : undefined}
              >
                {columns.map((column) => (
                  <td class={classOf(column)} data-title={column.title}>
                    {column.cell(row)}
                  </td>
                ))}
              </tr>
              {details && isOpen?.(row) && (
                <tr class="details">
                  <td colSpan={columns.length}>{details(row)}</td>
                </tr>
              )}
            </Fragment>
          ))}
          {gap(rows.length - first - WINDOW)}
        </tbody>
      </table>
    </div>
  );
}

function classOf({
  kind = "",
  isSpare,
}: {
  readonly kind?: string;
  readonly isSpare?: boolean;
}): string {
  return isSpare ? `${kind} spare` : kind;
}

function checkboxColumn<Row>({
  rows,
  keyOf,
  selection,
}: {
  readonly rows: readonly Row[];
  readonly keyOf: (row: Row) => string;
  readonly selection: Selection;
}): Column<Row> {
  const box = (label: string, keys: readonly string[]) => {
    const isOn = keys.length > 0 && keys.every((key) => selection.value.has(key));
    const toggle = (): void => {
      const next = new Set(selection.value);
      for (const key of keys) next[isOn ? "delete" : "add"](key);
      selection.value = next;
    };
    return <input type="checkbox" aria-label={label} checked={isOn} onChange={toggle} />;
  };
  const head = (
    <>
      <span class="unseen">Selected</span>
      {box("Select the rows that are listed", rows.map(keyOf))}
    </>
  );
  return { title: "Selected", head, cell: (row) => box(`Select ${keyOf(row)}`, [keyOf(row)]) };
}

function useWindow(
  body: RefObject<HTMLElement | null>,
  length: number,
): { first: number; height: number } {
  const first = useSignal(0);
  const height = useSignal(30);
  const isLong = length > WINDOW;
  useEffect(() => {
    if (!isLong) return undefined;
    const place = (): void => {
      height.value =
        body.current?.querySelector("[data-row]")?.getBoundingClientRect().height || 30;
      const above = -(body.current?.getBoundingClientRect().top ?? 0) / height.value;
      first.value = Math.max(0, Math.floor(above / STEP - 1) * STEP);
    };
    place();
    addEventListener("scroll", place, { passive: true });
    return () => removeEventListener("scroll", place);
  }, [isLong]);
  return { first: isLong ? Math.min(first.value, length - WINDOW) : 0, height: height.value };
}

/** Puts the focus on the link of the next or the previous row, so that Enter opens it. */
export function moveFocus(step: 1 | -1): void {
  const rows = [...document.querySelectorAll("main [data-row]:has(a, input, button)")];
  const at = rows.indexOf(focusedRow() as Element);
  const row = rows[at < 0 ? 0 : at + step];
  (row?.querySelector("a") ?? row?.querySelector<HTMLElement>("input, button"))?.focus();
}

export function toggleFocusedRow(): void {
  focusedRow()?.querySelector<HTMLElement>("input[type=checkbox]")?.click();
}

function focusedRow(): Element | null | undefined {
  return document.activeElement?.closest("[data-row]");
}
