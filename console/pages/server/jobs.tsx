/** Shows and controls the bulk tasks that run on the server. */
import { useEffect, useRef } from "preact/hooks";
import { call } from "../../api/call.ts";
import type { Job } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { Time } from "../../parts/time.tsx";
import { now } from "../../state/clock.ts";
import { act } from "../../state/notices.ts";
import { changed, useAnswer } from "../../state/poll.ts";
import { may } from "../../state/session.ts";
import { about, count, plural } from "../../text/figures.ts";
import { moment } from "../../text/times.ts";

const words = {
  cancel: ["Cancelling", "Cancelled", "event"],
  move: ["Moving", "Moved", "event"],
  retry: ["Delivering again", "Delivered again", "event"],
  purge: ["Purging", "Purged", "dead letter"],
  "delete-keys": ["Deleting", "Deleted", "key"],
} as const;

export function isOpen({ state }: Job): boolean {
  return state === "running" || state === "paused";
}

export function jobText(job: Job): string {
  const { action, filter, matched, limit, perSecond, at = 0, error } = job;
  const [doing, done, noun] = words[action];
  const where =
    action === "delete-keys" ? `that begin with ${filter.prefix}` : `of ${filter.topic}`;
  if (!isOpen(job))
    return `${done} ${plural(matched, noun)} ${where}${error === undefined ? "" : `: ${error}`}`;
  const share =
    limit === undefined ? plural(matched, noun) : `${count(matched)} of ${plural(limit, noun)}`;
  const begin = action !== "move" && at > now() ? `, starting ${moment(at, now())}` : "";
  const pace = perSecond === undefined ? "" : `, ${about(perSecond)} per second`;
  return `${doing} ${share} ${where}${begin}${pace}`;
}

interface Props {
  readonly topic?: string | undefined;
  readonly actions?: readonly Job["action"][];
}

/** Shows the running and paused tasks, optionally filtered by topic and action. */
export function OpenJobs({ topic, actions }: Props) {
  const all = useAnswer("listJobs", {}, 3000).value?.jobs ?? [];
  const jobs = all.filter(
    (job) =>
      isOpen(job) &&
      (topic === undefined || job.filter.topic === topic) &&
      (actions?.includes(job.action) ?? true),
  );
  const before = useRef(jobs.length);
  useEffect(() => {
    if (jobs.length < before.current) changed();
    before.current = jobs.length;
  }, [jobs.length]);
  return (
    <>
      {jobs.map((job) => (
        <div class="job" key={job.id}>
          <b>
            {job.state === "paused"
              ? "Paused"
              : job.action !== "move" && (job.at ?? 0) > now()
                ? "Planned"
                : "Running"}
          </b>
          <span>
            {jobText(job)}.{" "}
            <span class="dim">
              Started by user {job.user || "default"}, <Time at={job.createdAt} />
            </span>
          </span>
          {may(`startJob:${job.action}`) && <Controls job={job} />}
        </div>
      ))}
    </>
  );
}

function Controls({ job }: { readonly job: Job }) {
  const id = `${job.id}`;
  return (
    <div class="actions">
      {job.state === "paused" ? (
        <Button onClick={() => act(call("resumeJob", { id }), "The job is resumed")}>
          Resume job
        </Button>
      ) : (
        <Button onClick={() => act(call("pauseJob", { id }), "The job is paused")}>
          Pause job
        </Button>
      )}
      <Button onClick={() => act(call("stopJob", { id }), "The job is stopped")}>Stop job</Button>
    </div>
  );
}
