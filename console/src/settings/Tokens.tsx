// SPDX-License-Identifier: Apache-2.0

import { Checkbox, Group, Radio, Stack, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, result, type Schemas } from "../api/client";
import { poolsQuery } from "../api/queries";
import { command, option } from "../format/command";
import { expiry, typedTime } from "../format/time";
import { useRoleBlock } from "../shell/session";
import { ActionButton } from "../ui/ActionButton";
import { ActionDialog } from "../ui/ActionDialog";
import { CommandLine } from "../ui/CommandLine";
import { Dialog, openDialog } from "../ui/dialogs";
import { Card, Tag, Time } from "../ui/page";
import { useText } from "../ui/state";
import { Empty, Loaded, Note } from "../ui/states";

const ROLES: [Schemas["Role"], string][] = [
  ["viewer", "Changes nothing, and reads no guest data."],
  ["operator", "Works on disks, snapshots and VMs."],
  ["admin", "Everything, including paths on the server and tokens."],
];

function SecretDialog({ issued }: { issued: Schemas["IssuedToken"] }) {
  return (
    <Dialog title={`Token ${issued.name}`}>
      <Stack>
        <Note tone="warn">
          Copy the token now. Varve stores only its hash, and cannot show it again.
        </Note>
        <CommandLine text={issued.token} label="Copy the token" />
      </Stack>
    </Dialog>
  );
}

function CreateTokenDialog() {
  const [name, nameInput] = useText();
  const [expires, expiresInput] = useText("90d");
  const [role, setRole] = useState<Schemas["Role"]>("viewer");
  const [chosen, setChosen] = useState<string[]>([]);
  const all = useQuery(poolsQuery).data ?? [];
  const pools = role === "admin" ? [] : chosen;
  async function run() {
    const issued = await result(
      api.POST("/tokens", { body: { name, role, pools, expires: typedTime(expires) } }),
    );
    openDialog(<SecretDialog issued={issued} />);
    return {
      text: `Created the token ${name}.${expiry(issued.expires)}`,
      warnings: issued.warnings,
    };
  }
  const line = command(
    "token create",
    name || "NAME",
    "--role",
    role,
    pools.flatMap((pool) => option("--pool", pool)),
    option("--expires", typedTime(expires)),
  );
  return (
    <ActionDialog title="Create a token" submitLabel="Create token" command={line} run={run}>
      <TextInput label="Name" required data-autofocus name="name" {...nameInput} />
      <Radio.Group
        label="Role"
        value={role}
        onChange={(value) => setRole(ROLES.find(([each]) => each === value)?.[0] ?? role)}
      >
        <Stack gap="xs" mt={6}>
          {ROLES.map(([each, description]) => (
            <Radio key={each} value={each} label={each} description={description} />
          ))}
        </Stack>
      </Radio.Group>
      {role !== "admin" && all.length > 0 && (
        <Checkbox.Group label="Limit it to these pools" value={chosen} onChange={setChosen}>
          <Group mt={6}>
            {all.map((pool) => (
              <Checkbox key={pool.id} value={pool.name} label={pool.name} />
            ))}
          </Group>
        </Checkbox.Group>
      )}
      <TextInput
        label="Expires"
        placeholder="Never"
        description="A duration or a date."
        name="expires"
        {...expiresInput}
      />
    </ActionDialog>
  );
}

function RevokeDialog({ name }: { name: string }) {
  async function run() {
    await result(api.DELETE("/tokens/{name}", { params: { path: { name } } }));
    return { text: `Revoked the token ${name}.` };
  }
  return (
    <ActionDialog
      title={`Revoke ${name}`}
      submitLabel="Revoke"
      destructive
      command={command("token revoke", name)}
      run={run}
    >
      <Note tone="bad">
        Its requests are refused at once, and its logins and event streams end. This cannot be
        undone.
      </Note>
    </ActionDialog>
  );
}

function TokenList() {
  return (
    <Loaded query={useQuery({ queryKey: ["tokens"], queryFn: () => result(api.GET("/tokens")) })}>
      {(tokens) =>
        tokens.length === 0 ? (
          <Empty title="No tokens">A token lets a person or a program log in over HTTPS.</Empty>
        ) : (
          <ul className="rows">
            {tokens.map(({ name, role, pools, created, expires }) => (
              <li key={name}>
                <div className="grow">
                  <span className="name">{name}</span> <Tag>{role}</Tag>
                  <div className="muted small">
                    {pools.length > 0 ? `Pools ${pools.join(", ")}` : "All pools"} · created{" "}
                    <Time value={created} /> ·{" "}
                    {expires ? (
                      <>
                        expiry <Time value={expires} />
                      </>
                    ) : (
                      "never expires"
                    )}
                  </div>
                </div>
                <ActionButton
                  needs="admin"
                  aria-label={`Revoke ${name}`}
                  dialog={<RevokeDialog name={name} />}
                >
                  Revoke
                </ActionButton>
              </li>
            ))}
          </ul>
        )
      }
    </Loaded>
  );
}

export function Tokens() {
  const blocked = useRoleBlock("admin");
  return (
    <Card
      title="Tokens"
      actions={
        <ActionButton needs="admin" variant="filled" dialog={<CreateTokenDialog />}>
          Create token
        </ActionButton>
      }
    >
      {blocked ? <Empty title="Tokens are for administrators">{blocked}</Empty> : <TokenList />}
    </Card>
  );
}
