/** A button that downloads all pages of a list as newline-delimited JSON. */
import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { Button } from "../../parts/button.tsx";
import { notice, showNotice } from "../../state/notices.ts";
import { toApiError } from "../../api/request.ts";
import type { Page } from "../../state/paging.ts";
import { download } from "../../state/copy-and-download.ts";
import { formatCount, plural } from "../../text/numbers.ts";

/** The size limit of a download, which is assembled in the browser's memory. */
const CHARACTERS_MAX = 200_000_000;

interface Props {
  readonly name: string;
  /** Loads one page. String items are taken to be JSON already. */
  readonly load: (after: string | undefined) => Promise<Page<unknown>>;
}

export function DownloadButton({ name, load }: Props) {
  const rows = useSignal<number>();
  const isWanted = useRef(false);
  useEffect(() => () => void (isWanted.current = false), []);
  const save = async (): Promise<void> => {
    const parts: string[] = [];
    let after: string | undefined = undefined;
    let length = 0;
    rows.value = 0;
    do {
      const { items, next }: Page<unknown> = await load(after);
      if (!isWanted.current) return;
      const text = items
        .map((item) => `${typeof item === "string" ? item : JSON.stringify(item)}\n`)
        .join("");
      parts.push(text);
      after = next;
      length = length + text.length;
      rows.value += items.length;
    } while (after !== undefined && length < CHARACTERS_MAX);
    download(`${name}.ndjson`, parts);
    if (after === undefined) return showNotice(`Downloaded ${plural(rows.value, "row")}`);
    throw new Error(
      `The file has only the first ${formatCount(rows.value)} rows: narrow the filter for the rest`,
    );
  };
  const toggle = async (): Promise<void> => {
    isWanted.current = rows.value === undefined;
    if (!isWanted.current) return;
    await save().catch(
      (error: unknown) => (notice.value = { text: toApiError(error).message, isError: true }),
    );
    rows.value = undefined;
  };
  return (
    <Button onClick={toggle}>
      {rows.value === undefined ? "Download" : `Stop (${formatCount(rows.value)} rows)`}
    </Button>
  );
}
