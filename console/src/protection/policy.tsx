// SPDX-License-Identifier: Apache-2.0

import { Checkbox, Stack } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { STATIC } from "../api/queries";
import { command } from "../format/command";
import { place } from "../format/place";
import { ActionDialog } from "../ui/ActionDialog";
import { Facts } from "../ui/page";
import { usePlan } from "../ui/plan";
import { Loaded, Warnings } from "../ui/states";
import { ProtectionPlan, protectionNotice } from "./report";

type Setting = Schemas["PolicySetting"];

const ORIGINS: Record<Schemas["SettingOrigin"], string> = {
  vm: "set for this VM",
  rule: "from the rule for all VMs",
  default: "default",
  disk: "from its disks",
  pool: "from its pool",
};

const LABELS: Record<Setting["setting"], string> = {
  disks: "Disks",
  keep: "Retention",
  at: "Time of daily snapshots",
  quiesce: "Freeze the file systems",
  to: "Destinations",
  "dest-keep": "History at the destinations",
  away: "Destinations may be away for",
  "test-boot": "Boot test",
  pattern: "Pattern of the boot test",
  exclude: "Excluded disks",
  "take-in": "Take in other tools' snapshots",
  bitmaps: "Read only the changes",
  "plain-mirror": "Accept unencrypted mirrors",
  direct: "Back up directly",
};

const value = ({ values }: Setting) => values.map(place).join(", ") || "none";

const unsetOptions = (names: string[]) => names.flatMap((name) => ["--unset", name]);

/** The chosen settings, and their field. */
function useUnset(label: string, settings: Setting[]) {
  const [checked, setChecked] = useState<string[]>([]);
  const names = checked.filter((name) => settings.some(({ setting }) => setting === name));
  const field = settings.length > 0 && (
    <Checkbox.Group label={label} value={names} onChange={setChecked}>
      <Stack gap={6} mt={6}>
        {settings.map(({ setting }) => (
          <Checkbox key={setting} name="unset" value={setting} label={LABELS[setting]} />
        ))}
      </Stack>
    </Checkbox.Group>
  );
  return [names, field] as const;
}

/** Shows each setting of a VM with its origin, and returns some to the rule or their default. */
export function PolicyDialog({ vm }: { vm: string }) {
  const policy = useQuery({
    queryKey: ["policy", vm],
    ...STATIC,
    gcTime: 0,
    queryFn: () => result(api.GET("/protections/{vm}", { params: { path: { vm } } })),
  });
  const [unset, unsetField] = useUnset(
    "Remove these settings of the VM",
    (policy.data?.settings ?? []).filter(
      ({ setting, origin }) =>
        origin === "vm" && setting !== "disks" && (setting !== "keep" || policy.data?.rule),
    ),
  );
  const body = { vm, unset };
  const plan = usePlan(
    body,
    () => result(api.POST("/protections", { body: { ...body, dryRun: true } })),
    (report) => <ProtectionPlan report={report} />,
  );
  return (
    <ActionDialog
      title={`Policy of ${vm}`}
      submitLabel="Remove the settings"
      command={command("vm protect", vm, unset.length > 0 ? unsetOptions(unset) : "--show")}
      ready={unset.length > 0}
      plan={plan}
      run={async () =>
        protectionNotice(
          await result(longApi.POST("/protections", { body })),
          `Changed the protection of ${vm}.`,
        )
      }
    >
      <Loaded query={policy}>
        {({ settings, notes }) => (
          <>
            <Facts
              rows={settings.map((each) => [
                LABELS[each.setting],
                `${value(each)} (${ORIGINS[each.origin]})`,
              ])}
            />
            <Warnings of={notes} />
          </>
        )}
      </Loaded>
      {unsetField}
    </ActionDialog>
  );
}
