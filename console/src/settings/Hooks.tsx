// SPDX-License-Identifier: Apache-2.0
import { Checkbox, NativeSelect, Textarea, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";
import { command, option } from "../format/command";
import { span } from "../format/units";
import { useRoleBlock } from "../shell/session";
import { ActionButton } from "../ui/ActionButton";
import { ActionDialog } from "../ui/ActionDialog";
import { perform } from "../ui/notices";
import { Card, Tag } from "../ui/page";
import { useFlag, useText } from "../ui/state";
import { Empty, Loaded, Note } from "../ui/states";

import { ADDRESSES, useMail } from "./mail";

type HookEvent = Schemas["HookEvent"];

const EVENTS: Record<HookEvent, string> = {
  failure: "When something fails",
  report: "After each night, with its report",
  resolved: "When a problem is resolved",
  "upkeep-ok": "After each upkeep without problems",
  "before-snapshot": "Before a scheduled snapshot",
  "after-snapshot": "After a scheduled snapshot",
};

const isEvent = (text: string): text is HookEvent => text in EVENTS;

function HookDialog({ hook }: { hook?: Schemas["Hook"] }) {
  const [name, nameInput] = useText(hook?.name);
  const [chosen, eventInput] = useText(hook?.on ?? "failure");
  const [target, targetInput] = useText(
    hook?.command ?? hook?.url ?? hook?.mail?.to.join(", ") ?? "",
  );
  const [pattern, matchInput] = useText(hook?.match ?? "");
  const [timeout, timeoutInput] = useText(hook && `${hook.timeoutSeconds}s`);
  const [wanted, requiredInput] = useFlag(hook?.required);
  const on = isEvent(chosen) ? chosen : "failure";
  const hasPattern = on !== "upkeep-ok" && on !== "report";
  const match = hasPattern ? pattern : "";
  const mail = useMail(hook?.mail);
  const isMail =
    ADDRESSES.test(target) || (Boolean(hook?.mail) && target === hook?.mail?.to.join(", "));
  const required = wanted && on === "before-snapshot";
  const isUrl = /^https?:\/\//.test(target);
  // An input would join the lines of a script.
  const TargetInput = hook?.command?.includes("\n") ? Textarea : TextInput;
  async function run() {
    const body = {
      on,
      required,
      match: match || undefined,
      timeout: timeout || undefined,
      ...(isMail ? mail.body(target) : isUrl ? { url: target } : { command: target }),
    };
    const { warnings } = await result(
      api.PUT("/hooks/{name}", { params: { path: { name } }, body }),
    );
    return { text: `Saved the hook ${name}.`, warnings };
  }
  return (
    <ActionDialog
      title={hook ? `Change the hook ${name}` : "Add a hook"}
      submitLabel="Save"
      command={command(
        "hook set",
        name || "NAME",
        ["--on", on],
        isMail ? mail.options(target) : option(isUrl ? "--url" : "--command", target),
        option("--match", match),
        option("--timeout", timeout),
        required && "--required",
      )}
      run={run}
    >
      {!hook && (
        <TextInput
          label="Name"
          description="It replaces a hook of the same name."
          required
          data-autofocus
          name="name"
          {...nameInput}
        />
      )}
      <NativeSelect
        label="Event"
        data={Object.entries(EVENTS).map(([value, label]) => ({ value, label }))}
        name="on"
        {...eventInput}
      />
      <TargetInput
        label="Email address, command or URL"
        description="Email addresses separated by commas, a shell command on the server, or a URL that receives the event as JSON."
        required
        name="command"
        {...targetInput}
      />
      {isMail && mail.fields}
      {hasPattern && (
        <TextInput
          label="Only for"
          description="The name of a VM, disk or pool, or a pattern such as web-*."
          placeholder="every VM, disk and pool"
          name="match"
          {...matchInput}
        />
      )}
      <TextInput label="Time-out" placeholder="60s" name="timeout" {...timeoutInput} />
      {on === "before-snapshot" && (
        <Checkbox label="Take no snapshot if it fails" name="required" {...requiredInput} />
      )}
    </ActionDialog>
  );
}

function RemoveDialog({ hook: { name, on } }: { hook: Schemas["Hook"] }) {
  async function run() {
    const { warnings } = await result(api.DELETE("/hooks/{name}", { params: { path: { name } } }));
    return { text: `Removed the hook ${name}.`, warnings };
  }
  return (
    <ActionDialog
      title={`Remove the hook ${name}`}
      submitLabel="Remove"
      destructive
      command={command("hook remove", name)}
      run={run}
    >
      <Note tone="warn">It no longer runs {EVENTS[on].toLowerCase()}.</Note>
    </ActionDialog>
  );
}

function HookRow({ hook }: { hook: Schemas["Hook"] }) {
  const { name } = hook;
  async function test() {
    const { warnings } = await result(
      api.POST("/hooks/{name}/test", { params: { path: { name } } }),
    );
    return { text: `The hook ${name} succeeded.`, warnings };
  }
  return (
    <li>
      <div className="grow">
        <span className="name">{name}</span> <Tag>{EVENTS[hook.on]}</Tag>{" "}
        {hook.required && <Tag tone="info">required</Tag>}
        <div>
          {hook.mail ? (
            `Mail to ${hook.mail.to.join(", ")} through ${hook.mail.server}`
          ) : (
            <code>{hook.command ?? hook.url}</code>
          )}
        </div>
        <div className="muted small">
          For {hook.match ?? "everything"} · time-out {span(hook.timeoutSeconds * 1000)}
        </div>
      </div>
      <ActionButton needs="admin" onClick={() => perform(test)}>
        Test
      </ActionButton>
      <ActionButton needs="admin" dialog={<HookDialog hook={hook} />}>
        Change
      </ActionButton>
      <ActionButton needs="admin" dialog={<RemoveDialog hook={hook} />}>
        Remove
      </ActionButton>
    </li>
  );
}

function HookList() {
  const query = useQuery({ queryKey: ["hooks"], queryFn: () => result(api.GET("/hooks")) });
  return (
    <Loaded query={query}>
      {(hooks) =>
        hooks.length === 0 ? (
          <Empty title="No hooks">
            Without a hook, nobody is notified when a schedule, a backup, a replica or a scrub
            fails.
          </Empty>
        ) : (
          <ul className="rows">
            {hooks.map((hook) => (
              <HookRow key={hook.name} hook={hook} />
            ))}
          </ul>
        )
      }
    </Loaded>
  );
}

export function Hooks() {
  const blocked = useRoleBlock("admin");
  const add = (
    <ActionButton needs="admin" variant="filled" dialog={<HookDialog />}>
      Add hook
    </ActionButton>
  );
  return (
    <Card title="Hooks" actions={add}>
      {blocked ? <Empty title="Hooks are hidden">{blocked}</Empty> : <HookList />}
    </Card>
  );
}
