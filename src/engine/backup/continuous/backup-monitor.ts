/** Keeps the status of a continuous backup, and logs each failure once. */
import { toCronosError } from "../../../base/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { ContinuousBackupStatus } from "../../common/backup-status.ts";
import type { ChainBreak } from "../increment.ts";
import type { EntryDescription } from "./archive-entry.ts";

export interface BackupLog {
  info(message: string): void;
  warn(message: string): void;
  error(message: string): void;
}

type Task = "increment" | "generation";

const breakTexts: Readonly<Record<ChainBreak, string>> = {
  shards: "the shards have changed",
  history: "the database was restored or repaired",
  trimmed: "the log lacks the writes since the last backup",
};
/** A lasting failure is logged again after this time. */
const REMINDER_MS = 600_000;

export class BackupMonitor {
  readonly #url: string;
  readonly #clock: Clock;
  readonly #log: BackupLog;
  readonly #failures = new Map<Task, { readonly message: string; readonly loggedAt: number }>();
  #errors = 0;
  #sentUntil: number;
  #unsentSince: number | undefined;

  constructor(url: string, { clock, log }: { readonly clock: Clock; readonly log: BackupLog }) {
    this.#url = url;
    this.#clock = clock;
    this.#log = log;
    this.#sentUntil = clock.now();
  }

  get isFailing(): boolean {
    return this.#failures.has("increment");
  }

  get hasUnsent(): boolean {
    return this.#unsentSince !== undefined;
  }

  status(head: EntryDescription | undefined): ContinuousBackupStatus {
    const now = this.#clock.now();
    const failure = this.#failures.get("increment") ?? this.#failures.get("generation");
    return {
      url: this.#url,
      unsentMs: Math.max(0, now - (this.#unsentSince ?? now)),
      ...(head && { generationAt: head.generationAt }),
      errors: this.#errors,
      ...(failure && { failure: failure.message }),
    };
  }

  /** Without a time, a write may date from the last moment at which everything was sent. */
  unsentSince(time?: number): void {
    if (time === undefined) this.#unsentSince ??= this.#sentUntil;
    else this.#unsentSince = Math.min(time, this.#unsentSince ?? time);
  }

  sentUntil(time: number): void {
    this.#sentUntil = time;
    this.#unsentSince = undefined;
  }

  generationEnded(reason: ChainBreak): void {
    const text = `Backups to ${this.#url} continue with a full backup: ${breakTexts[reason]}`;
    this.#log[reason === "trimmed" ? "warn" : "info"](text);
  }

  succeeded(task: Task): void {
    if (this.#failures.delete(task)) this.#log.info(`Backups to ${this.#url} work again`);
  }

  failed(task: Task, error: unknown): void {
    const { message } = toCronosError(error);
    const now = this.#clock.monotonic();
    const last = this.#failures.get(task);
    const isLogged = last?.message === message && now - last.loggedAt < REMINDER_MS;
    this.#errors++;
    if (isLogged) return;
    this.#failures.set(task, { message, loggedAt: now });
    this.#log.error(`Backup failed: ${message}`);
  }
}
