/** Runs an import or export, prints its summary and returns the exit status. */
import { statSync } from "node:fs";
import { isCronosError, toCronosError } from "../../base/errors.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { exitCodes } from "../../server/exit-codes.ts";
import { exitOnSignal } from "../exit-on-signal.ts";
import { checkpointDirectory, CheckpointFile } from "./checkpoint-file.ts";
import type { CheckpointDependencies, ImportInvocation } from "./checkpoint-file.ts";
import type { TransferFlags } from "./transfer-options.ts";
import { terminalProgress, TransferProgressTracker } from "./transfer-progress-tracker.ts";
import { reportLimitsSkippedByDryRun } from "./unchecked-limits.ts";
import type { QuotaSubject } from "./unchecked-limits.ts";

const resumeText = "To go on from here, run the same command with --resume\n";
const refusedText = "The interrupted run has refused data: run without --resume to list it";

type Run = (tally: TransferProgressTracker) => Promise<void>;

interface Transfer {
  /** The plural noun for the transferred items, such as "documents" or "points". */
  readonly what: string;
  readonly given: TransferFlags;
  /** The target whose quotas a dry run lists. */
  readonly scope?: QuotaSubject | undefined;
}

type Print = (text: string) => void;

function toStandardError(text: string): void {
  process.stderr.write(text);
}

export function runTransfer(
  { what, given, scope }: Transfer,
  run: Run,
  printMessage: Print = toStandardError,
): Promise<number> {
  const isDryRun = given.dryRun === true;
  const whole: Run = async (tally) => {
    await run(tally);
    if (isDryRun && scope !== undefined) await reportLimitsSkippedByDryRun(given, scope, tally);
  };
  return runAndReport(new TransferProgressTracker(what, terminalProgress()), whole, {
    tell: printMessage,
    isDryRun,
  });
}

/** Like runTransfer(), but saves a checkpoint so that the import can be resumed. */
export async function runImport(
  about: ImportInvocation & Transfer,
  run: Run,
  deps: CheckpointDependencies & { readonly tell: Print } = defaultParts(),
): Promise<number> {
  const { what, source, given } = about;
  const { tell } = deps;
  if (given.resume === true && isPipe(source)) {
    tell("cronosdb: --resume needs a file or a server: a pipe may differ\n");
    return exitCodes.settings;
  }
  if (given.dryRun === true || isPipe(source)) return runTransfer(about, run, tell);
  const checkpoint = new CheckpointFile(about, deps);
  const tally = new TransferProgressTracker(what, terminalProgress(), checkpoint);
  checkpoint.hasRefused = () => tally.refused > 0;
  if (given.resume === true) {
    const none = "This import was not interrupted, or its source has changed: all is read";
    const found = "Resumed: what the interrupted run has written or refused is not counted again";
    tally.note(checkpoint.wasFound ? found : none);
    if (checkpoint.hadRefusals) tally.note(refusedText);
  }
  const saveProgress = (): void => {
    tally.end();
    tell(tally.summary() + (checkpoint.save() ? resumeText : ""));
  };
  return exitOnSignal(saveProgress, () => runAndReport(tally, run, { tell, checkpoint }));
}

function defaultParts() {
  return { directory: checkpointDirectory(), now: () => performance.now(), tell: toStandardError };
}

function isPipe(source: string): boolean {
  if (source === "-") return true;
  const found = tryOrUndefined(() => statSync(source));
  return found !== undefined && !found.isFile() && !found.isDirectory();
}

interface ReportOptions {
  readonly tell: Print;
  readonly isDryRun?: boolean | undefined;
  readonly checkpoint?: CheckpointFile;
}

async function runAndReport(
  tally: TransferProgressTracker,
  run: Run,
  { tell, isDryRun = false, checkpoint }: ReportOptions,
): Promise<number> {
  let status: number = exitCodes.ok;
  let fault = "";
  try {
    await run(tally);
    checkpoint?.remove();
    if (tally.refused > 0 || checkpoint?.hadRefusals === true) status = exitCodes.fault;
  } catch (error) {
    const isMistake = isCronosError(error, "INVALID_ARGUMENT") || isCronosError(error, "NOT_FOUND");
    status = isMistake ? exitCodes.settings : exitCodes.fault;
    const mayGoOn = checkpoint?.save() === true && !isMistake;
    fault = `cronosdb: ${toCronosError(error).message}\n${mayGoOn ? resumeText : ""}`;
  }
  tally.end();
  // Print the summary after a failure too, because the data already written remains.
  const isEmpty = tally.written + tally.skipped + tally.refused === 0;
  tell((fault !== "" && isEmpty ? "" : tally.summary({ isDryRun })) + fault);
  return status;
}
