/**
 * Validates the time zone of a rule, which must be an IANA name in any letter case.
 *
 * Some Node versions also accept offsets and misleading abbreviations (their BST is Bangladesh).
 * These are rejected, because a rule must mean the same everywhere.
 */
import { editDistance } from "../../../base/nearest-name.ts";
import { findTimeZone, cityOfTimeZone } from "../../../base/time-zone.ts";
import { didYouMean, invalidScheduleRuleError } from "./invalid-rule.ts";

/** The three-letter names that exist in the IANA database. */
const abbreviations = /^(?:CET|EET|EST|GMT|HST|MET|MST|PRC|ROC|ROK|UCT|UTC|WET)$/i;

/**
 * Throws INVALID_ARGUMENT for an unknown time zone, and suggests the zone that was probably meant.
 */
export function checkTimeZone(timeZone: unknown): void {
  if (typeof timeZone === "string" && isTimeZone(timeZone)) return;
  throw invalidScheduleRuleError("timeZone", timeZone, {
    expected: "a time zone of the IANA database, as Europe/Berlin or UTC",
    reason: typeof timeZone === "string" ? didYouMean(meantZone(timeZone)) : undefined,
  });
}

function isTimeZone(name: string): boolean {
  if (name.length > 64) return false;
  if (name.length === 3 && !abbreviations.test(name)) return false;
  return findTimeZone(name) !== undefined;
}

/** Returns the zone that an invalid name most likely means. */
function meantZone(text: string): string | undefined {
  const offset = /^\s*(?:UTC|GMT)?\s*([+-])0?(\d{1,2})(?::?00)?\s*$/i.exec(text);
  if (offset !== null) return zoneOfOffset(offset[1] === "+", Number(offset[2]));
  const letters = lettersOf(text);
  if (letters === "z") return "UTC";
  // European zones are named after their winter time, so CEST means CET.
  if (/^[cew]est$/.test(letters)) return `${letters[0]}et`.toUpperCase();
  if (/^\s*[a-z]{3}\s*$/i.test(text)) return findTimeZone(letters)?.name;
  if (letters.length < 4) return undefined;
  const zones = Intl.supportedValuesOf("timeZone");
  // Allow only one wrong letter. With more, the name may well be another town.
  const isNear = (name: string): boolean => {
    const isAsLong = Math.abs(name.length - letters.length) <= 1;
    return isAsLong && letters.length > 4 && editDistance(name, letters) === 1;
  };
  const namesOf = (zone: string): readonly string[] => [zone, cityOfTimeZone(zone)].map(lettersOf);
  return (
    zones.find((zone) => namesOf(zone).includes(letters)) ??
    zones.find((zone) => namesOf(zone).some(isNear))
  );
}

/** Returns the zone for a UTC offset. The sign is inverted: Etc/GMT-2 is two hours ahead of UTC. */
function zoneOfOffset(isAhead: boolean, hours: number): string | undefined {
  if (hours === 0) return "UTC";
  const zone = `Etc/GMT${isAhead ? "-" : "+"}${hours}`;
  return findTimeZone(zone) === undefined ? undefined : zone;
}

function lettersOf(text: string): string {
  return text.toLowerCase().replaceAll(/[^a-z]/g, "");
}
