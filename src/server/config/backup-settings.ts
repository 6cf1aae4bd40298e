/** Declares the settings for backups. declaration.ts includes them. */
import * as z from "zod";
import { BACKUP_DEFAULTS } from "../../engine/backup/continuous/backup-target.ts";
import {
  booleanValidator,
  durationValidator,
  integerValidator,
  pathValidator,
} from "./setting-checks.ts";
import type { SettingDeclaration } from "./setting.ts";
import { formatDuration } from "./units.ts";

const year = 366 * 86_400_000;

/** The settings that `cronosdb restore` needs too. */
export const backupAccessSettings = {
  "backup-key": {
    form: "secret",
    default: "",
    help: "Key that encrypts the backups in backup-url, at least 16 characters",
    check: z.string(),
    isSecret: true,
  },
  "s3-endpoint": {
    form: "url",
    default: "",
    help: "Address of an S3-compatible store; empty: AWS_ENDPOINT_URL, or Amazon S3",
    check: z.string(),
    mayHaveSecret: true,
  },
  "s3-region": {
    form: "name",
    default: "",
    help: "Region of the bucket; empty: AWS_REGION, or us-east-1",
    check: z.string(),
  },
  "s3-access-key-id": {
    form: "id",
    default: "",
    help: "Access key of the bucket; empty: AWS_ACCESS_KEY_ID",
    check: z.string(),
    isSecret: true,
  },
  "s3-secret-access-key": {
    form: "secret",
    default: "",
    help: "Secret of the access key; empty: AWS_SECRET_ACCESS_KEY",
    check: z.string(),
    isSecret: true,
  },
} as const satisfies Record<string, SettingDeclaration>;

export const backupSettings = {
  "backup-dir": {
    form: "path",
    default: "off",
    help: "Directory for automatic backups; must not be shared with other servers",
    check: pathValidator,
    reload: "yes",
  },
  "backup-interval": {
    form: "duration",
    default: "24h",
    help: "Time from one backup in backup-dir to the next, at least 1m",
    check: durationValidator(60_000, year),
    reload: "yes",
  },
  "backup-keep": {
    form: "number",
    default: String(BACKUP_DEFAULTS.keep),
    help: "Backups that are kept in backup-dir, and generations in backup-url",
    check: integerValidator(1, 100_000),
    reload: "yes",
  },
  "backup-url": {
    form: "url",
    default: "off",
    help: "Destination of continuous backups: s3://bucket/prefix, or a directory",
    check: pathValidator,
    mayHaveSecret: true,
  },
  "backup-sync-interval": {
    form: "duration",
    default: formatDuration(BACKUP_DEFAULTS.intervalMs),
    help: "Time between two increments to backup-url",
    check: durationValidator(100, 3_600_000),
    plausibleMin: 1000,
  },
  "restore-if-empty": {
    form: "",
    default: "false",
    help: "Restore the newest backup in backup-url if data-dir has no database",
    check: booleanValidator,
  },
  ...backupAccessSettings,
} as const satisfies Record<string, SettingDeclaration>;
