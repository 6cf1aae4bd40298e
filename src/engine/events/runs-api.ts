/** The operations on which `db.workflows` and the output streams of jobs are built. */
import type {
  OutputPage,
  ReadOutputRequest,
  RunReads,
} from "../../models/events/runs/run-reader.ts";
import type { RunWrites } from "../../models/events/run-data/run-requests.ts";
import type { ResultOptions } from "./results-api.ts";

type Asynchronous<Api> = {
  [Name in keyof Api]: Api[Name] extends (request: infer Request) => infer Reply
    ? (request: Request) => Promise<Reply>
    : never;
};

/** The low-level operations of workflows. Applications use `db.workflows` instead. @hidden */
export interface RunsApi extends Asynchronous<RunWrites & Omit<RunReads, "readOutput">> {
  /** Reads output. With `waitMs`, waits until there is a chunk or the job or run has ended. */
  readOutput(
    request: ReadOutputRequest,
    options?: Pick<ResultOptions, "waitMs" | "signal">,
  ): Promise<OutputPage>;
}
