/** Shows the output of a job or run while it is written. */
import { useSignal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import { sendApiRequest } from "../../api/call.ts";
import { readServerSentEvents } from "../../api/request.ts";
import { Select } from "../../parts/button.tsx";
import { Code, ErrorMessage, Section } from "../../parts/layout.tsx";
import { mutationCount } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { useStream } from "../../state/stream.ts";
import { OutputText } from "./output-text.ts";
import type { OutputChunk } from "./output-text.ts";

interface Props {
  readonly topic: string;
  readonly id: string;
  /** A stream that has ended is opened again when this changes, because a retry adds output. */
  readonly state: string;
  readonly streams?: readonly string[] | undefined;
}

export function Output({ topic, id, state, streams = [] }: Props) {
  const chosen = useSignal("default");
  const stream = streams.find((name) => name === chosen.value) ?? streams[0] ?? "default";
  const key = JSON.stringify([topic, id, stream]);
  const output = useMemo(() => new OutputText(), [key]);
  const phase = `${key} ${state} ${mutationCount.value}`;
  const progress = useSignal({ endedIn: "" });
  const open = async (signal: AbortSignal) => {
    const given = { topic, id, stream, after: output.cursor };
    return readServerSentEvents<OutputChunk | { error?: object }>(
      await sendApiRequest("watchEventOutput", given, signal),
    );
  };
  const { error } = useStream(key, {
    open: progress.value.endedIn !== phase && hasPermission("watchEventOutput") ? open : undefined,
    take(items) {
      let endedIn = "";
      for (const item of items) {
        if ("cursor" in item) output.add(item);
        else if (item.error === undefined) endedIn = phase;
      }
      // A new object also renders the added text.
      progress.value = { endedIn };
    },
  });
  if (output.blocks.size === 0 && streams.length < 2) return null;
  const aside = streams.length > 1 && (
    <Select
      label="Stream"
      options={streams.map((name) => [name, name])}
      value={stream}
      onChange={(name) => (chosen.value = name)}
    />
  );
  return (
    <Section title="Output" aside={aside}>
      {error && <ErrorMessage error={error} />}
      {output.isTruncated && <p class="dim">Earlier output is not shown.</p>}
      {[...output.blocks].map(([step, { attempt, text }]) => (
        <div key={step}>
          <p class="dim">
            {step} {attempt > 1 && `(attempt ${attempt})`}
          </p>
          <Code>{text}</Code>
        </div>
      ))}
    </Section>
  );
}
