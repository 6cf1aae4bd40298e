/**
 * Describes a cron expression in English. This is only for display; the server computes run times.
 */
import cronstrue from "cronstrue";

export function describeCron(line: string): string {
  if (line.startsWith("@every ")) return `Every ${line.slice("@every ".length)}`;
  try {
    return cronstrue.toString(line, { use24HourTimeFormat: true });
  } catch {
    return line;
  }
}
