/** Validates the arguments of open(). */
import { invalidArgumentError } from "../../base/invalid-argument.ts";
import { parseSize } from "../../base/parse-size.ts";
import type { S3Options } from "../../ports/objects/s3-location.ts";
import { MEMORY_BYTES_MIN } from "../common/memory-budget.ts";
import type { ListenOptions } from "./listen-options.ts";
import type { OpenOptions } from "./open.ts";
import { defaultEngineSettings, fsyncModes } from "../common/settings.ts";
import type { EngineSettings } from "../common/settings.ts";
import {
  anyValueShape,
  checkShape,
  objectWithFields,
  functionShape,
  objectShape,
  oneOf,
  optional,
  orNull,
  positiveInt32Shape,
  textShape,
} from "../common/shape.ts";
import type { FieldShapes, Shape } from "../common/shape.ts";

const amountShape: Shape = {
  expected: "an integer, 0 or more",
  accepts: (value) => Number.isSafeInteger(value) && Number(value) >= 0,
};
const others = { nodeId: optional(textShape), fsyncMode: optional(oneOf(fsyncModes)) };
const names = Object.keys(defaultEngineSettings);
/** All settings except those in `others` are non-negative integers. */
const settingShapes = Object.fromEntries(names.map((name) => [name, optional(amountShape)]));
const settingsShape = objectWithFields<EngineSettings>({
  ...(settingShapes as FieldShapes<EngineSettings>),
  ...others,
});

const memoryShape: Shape = {
  expected: 'a number of bytes or a size such as "256MB", at least 128MB',
  accepts: (value) => {
    const bytes = typeof value === "string" ? parseSize(value) : value;
    return Number.isSafeInteger(bytes) && Number(bytes) >= MEMORY_BYTES_MIN;
  },
};

const booleanShape: Shape = {
  expected: "true or false",
  accepts: (value) => typeof value === "boolean",
};
/** An error message shows only values that are not text. */
const secretShape = optional(textShape);
const s3Shape = objectWithFields<S3Options>({
  endpoint: optional(textShape),
  region: optional(textShape),
  accessKeyId: optional(textShape),
  secretAccessKey: secretShape,
  sessionToken: secretShape,
});

const addressShape = optional({ ...textShape, expected: '"host:port", or ":port" for loopback' });
const listenShape = objectWithFields<ListenOptions>({
  http: addressShape,
  grpc: addressShape,
  resp: addressShape,
  mongo: addressShape,
  // Accept any value here, so that no error message shows the password. configFromListenOptions()
  // checks it.
  password: anyValueShape,
  insecure: optional(booleanShape),
});

const openOptionsShape = optional(
  objectWithFields<OpenOptions>({
    listen: optional(listenShape),
    shared: optional(booleanShape),
    memory: optional(memoryShape),
    backupUrl: optional(textShape),
    backupKey: secretShape,
    backupKeep: optional(positiveInt32Shape),
    restoreIfEmpty: optional(booleanShape),
    s3: optional(s3Shape),
    settings: orNull(settingsShape),
    metrics: orNull(objectShape),
    warn: orNull(functionShape),
    info: orNull(functionShape),
    sendPoints: orNull(functionShape),
    clock: orNull(oneOf(["real", "simulated"])),
  }),
);

export function checkOpenArguments(path: unknown, given: unknown): void {
  checkShape(textShape, path, "open() path");
  checkShape(openOptionsShape, given, "open() options");
  const { backupUrl, restoreIfEmpty } = (given ?? {}) as OpenOptions;
  // Otherwise a missing environment variable would start an empty database.
  if (restoreIfEmpty === true && backupUrl === undefined)
    throw invalidArgumentError("open() options.backupUrl", backupUrl, "a URL for restoreIfEmpty");
}
