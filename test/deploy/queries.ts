/** Extracts the PromQL queries from the alert rules and the dashboard in deploy/. */
import { parse } from "yaml";
import { deployFile } from "./stage.ts";

interface AlertFile {
  readonly groups: readonly { readonly rules: readonly { alert: string; expr: string }[] }[];
}

interface Dashboard {
  readonly panels: readonly { readonly targets?: readonly { readonly expr: string }[] }[];
}

export function alertRules(): AlertFile["groups"][number]["rules"] {
  return (parse(deployFile("alerts.yaml")) as AlertFile).groups.flatMap(({ rules }) => rules);
}

/** Returns the dashboard's queries with values substituted for Grafana's variables. */
export function dashboardQueries(): string[] {
  const { panels } = JSON.parse(deployFile("grafana-dashboard.json")) as Dashboard;
  return panels.flatMap(({ targets = [] }) => {
    return targets.map(({ expr }) => {
      return expr.replaceAll("$job", "cronosdb").replaceAll("$__rate_interval", "1m");
    });
  });
}

/** Returns the metric names in a query, ignoring labels, functions and operators. */
export function metricsIn(query: string): string[] {
  const bare = query.replaceAll(/\{[^}]*\}|\[[^\]]*\]|\bby \([^)]*\)|\band\b/g, "");
  return bare.match(/\b[a-z]\w*\b(?!\s*\()/g) ?? [];
}
