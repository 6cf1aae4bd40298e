/**
 * Validates, encodes and decodes publish options. All gRPC publish requests use these field
 * numbers:
 *
 *   2 allow_duplicate · 4 replace · 6 unless_running · 7 max_wait_ms · 8 keep_time
 */
import { CronosError } from "../../base/errors.ts";
import { encodeVarintField } from "../../base/protobuf.ts";
import { checkDelay } from "./check-delay.ts";
import type { PublishOptions } from "./publish-api.ts";

export function hasReplaceOption(replace: unknown): boolean {
  return replace === true || replace === "unless-running";
}

/** Throws INVALID_ARGUMENT if the options contradict each other. */
export function checkPublishOptions(options: PublishOptions): void {
  const { allowDuplicate, replace, maxWaitMs, keepTime } = options;
  if (maxWaitMs !== undefined) checkDelay("Publish maxWaitMs", maxWaitMs);
  if (hasReplaceOption(replace) && allowDuplicate === true) {
    const text = "Publish options allowDuplicate and replace exclude each other: got both";
    throw new CronosError("INVALID_ARGUMENT", text);
  }
  if (!hasReplaceOption(replace) && (maxWaitMs !== undefined || keepTime === true)) {
    const name = keepTime === true ? "keepTime" : "maxWaitMs";
    const text = `Publish option ${name} needs replace: true or "unless-running"`;
    throw new CronosError("INVALID_ARGUMENT", text);
  }
}

const noFields = Buffer.alloc(0);

export function encodePublishOptions(options: PublishOptions): Buffer {
  const { allowDuplicate, replace, maxWaitMs, keepTime } = options;
  const fields: Buffer[] = [];
  if (allowDuplicate === true) fields.push(encodeVarintField(2, 1));
  if (hasReplaceOption(replace)) fields.push(encodeVarintField(4, 1));
  if (replace === "unless-running") fields.push(encodeVarintField(6, 1));
  if (maxWaitMs !== undefined) fields.push(encodeVarintField(7, maxWaitMs));
  if (keepTime === true) fields.push(encodeVarintField(8, 1));
  return fields.length === 0 ? noFields : Buffer.concat(fields);
}

const noOptions: PublishOptions = { allowDuplicate: false, replace: false };

/** Decodes the options from a request's varint fields, which are keyed by field number. */
export function decodePublishOptions(fields: ReadonlyMap<number, number> | undefined) {
  if (fields === undefined) return noOptions;
  const isSet = (field: number): boolean => (fields.get(field) ?? 0) !== 0;
  if (isSet(6) && !isSet(4)) {
    throw new CronosError("INVALID_ARGUMENT", "unless_running needs replace");
  }
  const maxWaitMs = fields.get(7);
  const options: PublishOptions = {
    allowDuplicate: isSet(2),
    replace: isSet(6) ? "unless-running" : isSet(4),
    ...(maxWaitMs === undefined ? {} : { maxWaitMs }),
    ...(isSet(8) ? { keepTime: true } : {}),
  };
  return options;
}

/**
 * The highest option field number. Higher fields are skipped, since a request may have arbitrarily
 * many.
 */
export const PUBLISH_OPTION_FIELD_NUMBER_MAX = 8;
