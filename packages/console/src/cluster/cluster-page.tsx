/** The cluster's health first, then the facts behind it. */

import type { JSX } from "preact";
import { useCell } from "../basics/cell.js";
import { useConsole } from "../context.js";
import { AutoMembership } from "./auto-membership.js";
import { Backups } from "./backups.js";
import { Diagnosis } from "./diagnosis.js";
import { HourCharts } from "./hour-charts.js";
import { Maintenance, useMayAdminister } from "./maintenance.js";
import { MembersTable } from "./members-table.js";
import { Resources } from "./resources.js";
import { Space } from "./space.js";

export function ClusterPage(): JSX.Element {
  const { cluster, status } = useCell(useConsole().session.health.state);
  const mayAdminister = useMayAdminister();
  return (
    <main class="cluster page" id="main">
      <Diagnosis />
      {cluster !== undefined && <MembersTable state={cluster} />}
      {cluster !== undefined && <AutoMembership state={cluster} />}
      {cluster !== undefined && <Resources state={cluster} />}
      {status !== undefined && status.quotaBytes > 0 && <Space status={status} />}
      {cluster !== undefined && <Backups state={cluster} />}
      {cluster !== undefined && <HourCharts state={cluster} />}
      {status !== undefined && mayAdminister && <Maintenance status={status} />}
    </main>
  );
}
