/**
 * The dialog that starts a bulk task. It previews the number of matches and offers a rate limit.
 */
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { callApi } from "../../api/call.ts";
import type { ApiParams } from "../../api/call.ts";
import { ApiError, toApiError } from "../../api/request.ts";
import { taskOperations } from "../../api/tasks.ts";
import type { Task } from "../../api/tasks.ts";
import { Dialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { Field, parseNumberField } from "../../parts/fields.tsx";
import { ErrorMessage } from "../../parts/layout.tsx";
import { formatCount, formatDuration, plural } from "../../text/numbers.ts";
import { describeTask } from "./tasks.tsx";

type TaskRequest = ApiParams<typeof taskOperations.start>["body"];

const COUNTING_MS = 400;

interface Props {
  readonly title: string;
  /** `verb` and `noun` form the button label: "Cancel" and "event" give "Cancel 12 events". */
  readonly verb: string;
  readonly noun: string;
  readonly task: TaskRequest;
  /** Returns additional request fields from the form inputs in `children`. */
  readonly more?: (form: FormValueGetter) => Partial<TaskRequest>;
  readonly isDanger?: boolean;
  readonly children?: ComponentChildren;
}

export function TaskDialog({ title, verb, noun, task, more, isDanger = false, children }: Props) {
  const { preview, error } = usePreview(task);
  const pace = useSignal("");
  const { state, matched = 0, scanned = 0, sample = [] } = preview ?? {};
  const start = async (form: FormValueGetter): Promise<string> => {
    // Limit the task to the previewed matches, since the user has not confirmed any newer ones.
    const body = {
      ...task,
      ...more?.(form),
      asOf: preview?.createdAt,
      limit: matched,
      perSecond: parseNumberField("Per second", pace.value),
    };
    const started = await callApi(taskOperations.start, { body });
    if (started.error !== undefined) throw new ApiError("", started.error);
    return describeTask(started);
  };
  const hint =
    Number(pace.value) > 0
      ? `Takes about ${formatDuration((matched / Number(pace.value)) * 1000)}`
      : "Leave empty for no rate limit";
  const action = state === "done" && matched > 0 ? `${verb} ${plural(matched, noun)}` : undefined;
  return (
    <Dialog
      title={title}
      action={action}
      isDanger={isDanger}
      confirm={action && matched}
      onSubmit={start}
    >
      {error ? (
        <ErrorMessage error={error} />
      ) : (
        <p role="status">
          {state === "done" ? (
            <b>{plural(matched, `${noun} matches`, `${noun}s match`)}</b>
          ) : (
            `Counting: ${formatCount(matched)} of ${formatCount(scanned)} so far`
          )}
          {sample.length > 0 && (
            <code class="dim">
              {" "}
              {sample.slice(0, 3).join(", ")}
              {matched > 3 && ", …"}
            </code>
          )}
        </p>
      )}
      {children}
      <Field label="Per second" name="pace" text={pace} hint={hint} />
    </Dialog>
  );
}

function usePreview(task: TaskRequest): {
  readonly preview: Task | undefined;
  readonly error: ApiError | undefined;
} {
  const preview = useSignal<Task>();
  const error = useSignal<ApiError>();
  useEffect(() => {
    let isWanted = true;
    const follow = async (): Promise<void> => {
      const at = task.action === "move" ? { delayMs: 0 } : {};
      preview.value = await callApi(taskOperations.start, {
        body: { ...task, ...at, dryRun: true },
      });
      while (preview.value.state === "running") {
        await new Promise((resolve) => setTimeout(resolve, COUNTING_MS));
        preview.value = await callApi(isWanted ? taskOperations.get : taskOperations.stop, {
          id: `${preview.value.id}`,
        });
      }
      if (preview.value.error !== undefined) throw new ApiError("", preview.value.error);
    };
    follow().catch((thrown: unknown) => (error.value = toApiError(thrown)));
    return () => void (isWanted = false);
  }, []);
  return { preview: preview.value, error: error.value };
}
