/** The values of the settings about several shards. */
import { SHARDS_MAX } from "../../cluster/slot-map.ts";

export type Processes = number | "auto" | "last";
export type ShardPorts = number | "auto" | "off";

const PORT_MAX = 65_535;

export function parseProcesses(text: string): Processes | undefined {
  const word = text.trim().toLowerCase();
  if (word === "auto" || word === "last") return word;
  return /^[1-9]\d?$/.test(word) && Number(word) <= SHARDS_MAX ? Number(word) : undefined;
}

/** 0: free ones. */
export function parseShardPorts(text: string): ShardPorts | undefined {
  const word = text.trim().toLowerCase();
  if (word === "auto" || word === "off") return word;
  return /^\d{1,5}$/.test(word) && Number(word) <= PORT_MAX - SHARDS_MAX ? Number(word) : undefined;
}
