// SPDX-License-Identifier: Apache-2.0

import { queryOptions } from "@tanstack/react-query";
import { api, BASE_PATH, result, type Schemas } from "../api/client";
import { longFetch } from "../api/operations";
import { STATIC } from "../api/queries";
import { transport } from "../api/transport";
import { message } from "../format/message";
import { diskName, place } from "../format/place";
import { WithheldItems } from "../protection/Withheld";
import { ActionDialog } from "../ui/ActionDialog";
import { Brief } from "../ui/Details";
import { usePlan } from "../ui/plan";
import { Note } from "../ui/states";
import { FixText } from "./FixText";
import type { Contract, fixRequest } from "./fixRequest";

async function outcome<T>(pending: Promise<Response>) {
  const response = await pending;
  if (!response.ok) {
    const error: Schemas["Problem"] = await response.json();
    return { response, error };
  }
  const data: T = await response.json();
  return { response, data };
}

export const contractQuery = queryOptions({
  queryKey: ["contract"],
  ...STATIC,
  queryFn: () => result(outcome<Contract>(transport.fetch(new Request(`${BASE_PATH}/openapi`)))),
});

type Props = {
  item: Schemas["AttentionItem"];
  fix: Schemas["Fix"];
  request: NonNullable<ReturnType<typeof fixRequest>>;
};

/** Runs any fix, and reports whether the finding has gone. */
export function FixDialog({ item, fix, request: { url, method, body } }: Props) {
  const restores = fix.operationId === "restoreVm";
  // The finding only names the items, and the user must see them before a decision.
  const { vm = "" } = fix.arguments;
  const withheld = usePlan(
    { vm },
    () => result(api.POST("/vms/{vm}/define", { params: { path: { vm } }, body: { list: true } })),
    ({ changes }) => <WithheldItems changes={changes} />,
  );
  async function run() {
    const { changes = [], warnings = [] } = await result(
      outcome<{ changes?: Schemas["DefinitionChange"][]; warnings?: string[] }>(
        longFetch(url, method, body),
      ),
    );
    // The `changes` of other operations have other types.
    const defines = restores || fix.operationId === "defineVm";
    const remarks = defines ? changes.map(({ item, detail }) => `${item}: ${detail}`) : [];
    const { findings } = await result(api.GET("/health"));
    const left = findings.filter(
      (each) => each.code === item.code && each.subject === item.subject,
    );
    return {
      text:
        left.length > 0
          ? `${diskName(item.subject)} still needs attention.`
          : `Fixed ${diskName(item.subject)}.`,
      warnings: [...left.map((each) => each.message), ...remarks, ...warnings],
    };
  }
  return (
    <ActionDialog
      title={`${restores ? "Restore" : "Fix"} ${place(diskName(item.subject))}`}
      submitLabel={restores ? "Restore" : "Run"}
      command={fix.command ?? ""}
      destructive={Boolean(fix.discards)}
      plan={item.code === "definition-withheld" ? withheld : undefined}
      run={run}
    >
      <div>
        <Brief>{message(item.message)}</Brief>
      </div>
      <Note tone={fix.discards ? "warn" : "info"}>
        <FixText fix={fix} />
      </Note>
    </ActionDialog>
  );
}
