/** A cron line in words. Only a help for reading: the server alone says when it runs. */
import cronstrue from "cronstrue";

export function inWords(line: string): string {
  if (line.startsWith("@every ")) return `Every ${line.slice("@every ".length)}`;
  try {
    return cronstrue.toString(line, { use24HourTimeFormat: true });
  } catch {
    return line;
  }
}
