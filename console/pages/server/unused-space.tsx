/** Shows the space that a compaction would free, starts one, and shows its progress. */
import { callApi } from "../../api/call.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, openDialog } from "../../parts/dialog.tsx";
import { useApiPoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { formatBytes } from "../../text/numbers.ts";

export function UnusedSpace() {
  const { value } = useApiPoll("getCompaction", {}, 2_000);
  if (value === undefined) return null;
  const { state, rows, rowsCopied, bytesFreeable, error } = value;
  if (state === "running")
    return <>Compacting, {Math.floor((100 * rowsCopied) / Math.max(1, rows, rowsCopied))} %</>;
  return (
    <>
      {formatBytes(bytesFreeable)}{" "}
      {hasPermission("startCompaction") && (
        <Button onClick={() => openDialog(<Compact />)}>Compact…</Button>
      )}
      {error !== undefined && <p>The last compaction failed: {error}</p>}
    </>
  );
}

async function startCompaction(): Promise<string> {
  const { state, bytesBefore, bytesAfter, error } = await callApi("startCompaction", {});
  if (state !== "done") return error ?? "The compaction has started";
  return `The files went from ${formatBytes(bytesBefore)} to ${formatBytes(bytesAfter)}`;
}

function Compact() {
  return (
    <Dialog title="Compact the files" action="Compact" onSubmit={startCompaction}>
      <p>The database keeps serving. The disk needs room for a second copy of the data.</p>
    </Dialog>
  );
}
