/** Shows and controls the bulk tasks that run on the server. */
import { useEffect, useRef } from "preact/hooks";
import { callApi } from "../../api/call.ts";
import { taskOperations, taskPermission } from "../../api/tasks.ts";
import type { Task } from "../../api/tasks.ts";
import { Button } from "../../parts/button.tsx";
import { Time } from "../../parts/time.tsx";
import { now } from "../../state/clock.ts";
import { runWithNotice } from "../../state/notices.ts";
import { refreshAfterMutation, useApiPoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { formatApproximate, formatCount, plural } from "../../text/numbers.ts";
import { formatShortTime } from "../../text/times.ts";

const words = {
  cancel: ["Cancelling", "Cancelled", "event"],
  move: ["Moving", "Moved", "event"],
  retry: ["Delivering again", "Delivered again", "event"],
  purge: ["Purging", "Purged", "dead letter"],
  "delete-keys": ["Deleting", "Deleted", "key"],
} as const;

export function isTaskActive({ state }: Task): boolean {
  return state === "running" || state === "paused";
}

export function describeTask(task: Task): string {
  const { action, filter, matched, limit, perSecond, at = 0, error } = task;
  const [doing, done, noun] = words[action];
  const where =
    action === "delete-keys" ? `that begin with ${filter.prefix}` : `of ${filter.topic}`;
  if (!isTaskActive(task))
    return `${done} ${plural(matched, noun)} ${where}${error === undefined ? "" : `: ${error}`}`;
  const share =
    limit === undefined
      ? plural(matched, noun)
      : `${formatCount(matched)} of ${plural(limit, noun)}`;
  const begin = action !== "move" && at > now() ? `, starting ${formatShortTime(at, now())}` : "";
  const pace = perSecond === undefined ? "" : `, ${formatApproximate(perSecond)} per second`;
  return `${doing} ${share} ${where}${begin}${pace}`;
}

interface Props {
  readonly topic?: string | undefined;
  readonly actions?: readonly Task["action"][];
}

/** Shows the running and paused tasks, optionally filtered by topic and action. */
export function ActiveTasks({ topic, actions }: Props) {
  const all = useApiPoll(taskOperations.list, {}, 3000).value?.jobs ?? [];
  const tasks = all.filter(
    (task) =>
      isTaskActive(task) &&
      (topic === undefined || task.filter.topic === topic) &&
      (actions?.includes(task.action) ?? true),
  );
  const before = useRef(tasks.length);
  useEffect(() => {
    if (tasks.length < before.current) refreshAfterMutation();
    before.current = tasks.length;
  }, [tasks.length]);
  return (
    <>
      {tasks.map((task) => (
        <div class="task" key={task.id}>
          <b>
            {task.state === "paused"
              ? "Paused"
              : task.action !== "move" && (task.at ?? 0) > now()
                ? "Planned"
                : "Running"}
          </b>
          <span>
            {describeTask(task)}.{" "}
            <span class="dim">
              Started by user {task.user || "default"}, <Time at={task.createdAt} />
            </span>
          </span>
          {hasPermission(taskPermission(task.action)) && <Controls task={task} />}
        </div>
      ))}
    </>
  );
}

function Controls({ task }: { readonly task: Task }) {
  const id = `${task.id}`;
  return (
    <div class="actions">
      {task.state === "paused" ? (
        <Button
          onClick={() =>
            runWithNotice(callApi(taskOperations.resume, { id }), "The task is resumed")
          }
        >
          Resume task
        </Button>
      ) : (
        <Button
          onClick={() => runWithNotice(callApi(taskOperations.pause, { id }), "The task is paused")}
        >
          Pause task
        </Button>
      )}
      <Button
        onClick={() => runWithNotice(callApi(taskOperations.stop, { id }), "The task is stopped")}
      >
        Stop task
      </Button>
    </div>
  );
}
