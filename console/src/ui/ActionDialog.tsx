// SPDX-License-Identifier: Apache-2.0
import { Button, Group, Loader, Stack } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { type KeyboardEvent, type ReactNode, useRef, useState } from "react";
import { useLocation } from "wouter";
import { OperationRow } from "../activity/OperationRow";
import { isActive, ownOperations } from "../api/operations";
import { refresh } from "../api/queries";
import type { Labels } from "../format/message";
import { CommandLine } from "./CommandLine";
import { closeDialog, Dialog, openDialogKey } from "./dialogs";
import { type Notice, notify, notifyError } from "./notices";
import type { Plan } from "./plan";
import { ErrorNote, FormLabels } from "./states";

type Props = {
  title: string;
  /** The label of the button that runs it. */
  submitLabel: string;
  command: string;
  destructive?: boolean;
  /** False while the consequence of the action is not on the screen. */
  ready?: boolean;
  /** With a plan, the first submit shows it and the second runs the action. */
  plan?: Plan;
  /** `page` is opened afterwards, unless the user has left the dialog. */
  run: () => Promise<Notice & { page?: string }>;
  children?: ReactNode;
};

/** An input's `name` is its field in the request. A group is labelled by another element. */
function labelIn(form: HTMLFormElement | null, field: string): string | undefined {
  const input = form?.querySelector<HTMLInputElement>(`[name="${field}"]`);
  const group = input?.closest("[role=group], [role=radiogroup]")?.getAttribute("aria-labelledby");
  const label = group
    ? form?.querySelector(`[id="${group}"]`)
    : form?.querySelector(`label[for="${input?.id}"]`);
  return label?.textContent?.replace(/ \*$/, "");
}

/** Browsers do not submit from a list. A key that is held down must not confirm the next step. */
function submitOnEnter(event: KeyboardEvent<HTMLFormElement>) {
  if (event.key !== "Enter") return;
  if (event.repeat) {
    event.preventDefault();
  } else if (event.target instanceof HTMLSelectElement) {
    event.preventDefault();
    event.currentTarget.requestSubmit();
  }
}

/** The operations that this tab has started since the dialog opened. */
function OwnProgress() {
  const all = ownOperations.useValue();
  const [earlier] = useState(all);
  const running = [...all.values()].filter((each) => isActive(each) && !earlier.has(each.id));
  if (running.length === 0) return null;
  return (
    <ul className="rows card">
      {running.map((each) => (
        <OperationRow key={each.id} operation={each} />
      ))}
    </ul>
  );
}

/** A form that runs one action, and shows the equivalent command. */
export function ActionDialog(props: Props) {
  const { title, submitLabel, command, destructive, ready = true, plan, run, children } = props;
  const [, navigate] = useLocation();
  const [key] = useState(openDialogKey);
  const isOpen = () => openDialogKey() === key;
  // Outlives the dialog, for the messages of an action that continues in the background.
  const form = useRef<HTMLFormElement>(null);
  const labels: Labels = (field) => labelIn(form.current, field);
  const action = useMutation({
    mutationFn: run,
    onSuccess: (notice) => {
      notify(notice, labels);
      if (!isOpen()) return;
      closeDialog();
      if (notice.page) navigate(notice.page);
    },
    onError: (error) => isOpen() || notifyError(error, labels),
    onSettled: () => void refresh(),
  });
  const planning = plan && !plan.shown;
  const busy = action.isPending || Boolean(plan?.loading);

  function submit() {
    if (!ready || busy) return;
    if (planning) {
      action.reset();
      plan.load();
    } else {
      action.mutate();
    }
  }

  return (
    <Dialog title={title}>
      <form
        ref={(element) => {
          form.current = element ?? form.current;
        }}
        autoComplete="off"
        onKeyDown={submitOnEnter}
        onSubmit={(event) => {
          event.preventDefault();
          submit();
        }}
      >
        <FormLabels value={labels}>
          <Stack>
            {children}
            {plan?.element}
            <CommandLine text={command} />
            <OwnProgress />
            {action.error && <ErrorNote error={action.error} />}
            <Group justify="flex-end" gap="xs">
              <Button variant="default" onClick={closeDialog}>
                {action.isPending ? "Continue in the background" : "Cancel"}
              </Button>
              {/* It has the focus if no field asks for it, and keeps it while it is disabled. */}
              <Button
                type="submit"
                color={destructive && !planning ? "red" : "teal"}
                data-autofocus
                data-disabled={!ready || busy || undefined}
                aria-disabled={!ready || busy}
                leftSection={busy && <Loader size={14} color="gray" />}
              >
                {planning ? "Show the plan" : submitLabel}
              </Button>
            </Group>
          </Stack>
        </FormLabels>
      </form>
    </Dialog>
  );
}
