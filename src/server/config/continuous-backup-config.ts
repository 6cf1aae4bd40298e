/** Turns the settings for continuous backups into their configuration. */
import { CronosError } from "../../base/errors.ts";
import { resolveBackupTarget } from "../../engine/backup/continuous/backup-target.ts";
import type { BackupTarget } from "../../engine/backup/continuous/backup-target.ts";
import type { backupAccessSettings } from "./backup-settings.ts";
import type { SettingValues } from "./declaration.ts";

/** A cluster's log has no holds that outlast a failover, so each shard keeps this much of it. */
const CLUSTER_LOG_BYTES = 256 * 1024 * 1024;

export interface ContinuousBackupConfig {
  readonly target: BackupTarget;
  readonly intervalMs: number;
  readonly keep: number;
  readonly restoresIfEmpty: boolean;
}

type AccessValues = Pick<SettingValues, keyof typeof backupAccessSettings>;

/** Throws INVALID_ARGUMENT. */
export function backupTargetOf(url: string, values: AccessValues): BackupTarget {
  const s3 = {
    endpoint: values["s3-endpoint"],
    region: values["s3-region"],
    accessKeyId: values["s3-access-key-id"],
    secretAccessKey: values["s3-secret-access-key"],
  };
  return resolveBackupTarget({ url, key: values["backup-key"] || undefined, s3 });
}

export function continuousBackupConfig(values: SettingValues): ContinuousBackupConfig | undefined {
  const { "backup-url": url, "restore-if-empty": restoresIfEmpty } = values;
  if (url === "off") {
    if (restoresIfEmpty) throw refused("restore-if-empty", "needs --backup-url");
    // The key alone is allowed, because it stays in the environment after `cronosdb restore`.
    if (values["backup-key"] !== "" && values["backup-dir"] !== "off")
      throw refused("backup-key", "encrypts only --backup-url, not the files in --backup-dir");
    return undefined;
  }
  if (restoresIfEmpty && isClusterNode(values)) {
    const advice = "an empty node copies the others. For a new cluster, run cronosdb restore";
    throw refused("restore-if-empty", `cannot be used with --cluster: ${advice}`);
  }
  const { "backup-sync-interval": intervalMs, "backup-keep": keep } = values;
  return { target: backupTargetOf(url, values), intervalMs, keep, restoresIfEmpty };
}

export function logKeptBytesOf(values: SettingValues): number {
  const needsLog = values["backup-url"] !== "off" && isClusterNode(values);
  return Math.max(values["log-keep"], needsLog ? CLUSTER_LOG_BYTES : 0);
}

function isClusterNode(values: SettingValues): boolean {
  return values.cluster !== "off" && !values.detach;
}

function refused(setting: string, state: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", `--${setting} ${state}`, { details: { setting } });
}
