/** Runs a server's continuous backup while that server is the leader of the meta shard. */
import type { BackupLog } from "../engine/backup/continuous/backup-monitor.ts";
import type { ContinuousBackup } from "../engine/backup/continuous/continuous-backup.ts";
import type { BackedUpDatabase } from "../engine/backup/continuous/start-backup.ts";
import type { ContinuousBackupStatus } from "../engine/common/backup-status.ts";
import type { ContinuousBackupConfig } from "./config/continuous-backup-config.ts";

type ServerLog = Record<keyof BackupLog, (details: object, text: string) => void>;
type Source = Pick<BackedUpDatabase, "dataDir" | "clock" | "create" | "readAllRows">;

export interface LeadingDatabase extends Pick<BackedUpDatabase, "databaseId" | "clusterName"> {
  readonly config: ContinuousBackupConfig;
}

export function backupLogOf(log: ServerLog): BackupLog {
  return {
    info: (message) => log.info({}, message),
    warn: (message) => log.warn({}, message),
    error: (message) => log.error({}, message),
  };
}

export class ServerContinuousBackup {
  readonly #source: Source;
  readonly #log: BackupLog;
  #leading: LeadingDatabase | undefined;
  #backup: ContinuousBackup | undefined;
  /** Starts and stops, which happen one at a time. */
  #changes: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor(source: Source, log: ServerLog) {
    this.#source = source;
    this.#log = backupLogOf(log);
  }

  async status(): Promise<ContinuousBackupStatus | undefined> {
    return this.#backup?.currentStatus();
  }

  /** Call it after each change of the role or the settings. Undefined stops the backup. */
  lead(leading: LeadingDatabase | undefined): void {
    if (this.#isStopped) return;
    const isChanged = (leading === undefined) !== (this.#leading === undefined);
    this.#leading = leading;
    if (isChanged) this.#changes = this.#changes.then(() => this.#restart(leading));
  }

  /** Ends the uploads, so that the database can be closed. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#changes;
    await this.#backup?.stop();
  }

  /** Sends the remaining writes, once. */
  async finish(): Promise<void> {
    await this.stop();
    const backup = this.#backup;
    this.#backup = undefined;
    await backup?.finish();
  }

  async #restart(leading: LeadingDatabase | undefined): Promise<void> {
    await this.#backup?.stop();
    this.#backup = undefined;
    if (leading === undefined) return;
    const { startContinuousBackup } = await import("../engine/backup/continuous/start-backup.ts");
    const { target, intervalMs } = leading.config;
    const keep = (): number => (this.#leading ?? leading).config.keep;
    const database = { ...this.#source, ...leading, log: this.#log, intervalMs, keep };
    this.#backup = await startContinuousBackup(target, database);
  }
}
