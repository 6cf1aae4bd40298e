/**
 * Maps Prometheus label names to tag names and back. A tag cannot be named `time`, so the label
 * `time` is stored under a name that Prometheus reserves.
 */

export const nameLabel = "__name__";

const timeTag = "__time__";

export function labelNameToTagKey(name: string): string {
  return name === "time" ? timeTag : name;
}

export function tagKeyToLabelName(key: string): string {
  return key === timeTag ? "time" : key;
}
