// SPDX-License-Identifier: Apache-2.0
import { Button, Group, Loader, Stack } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { type KeyboardEvent, type ReactNode, useLayoutEffect, useRef, useState } from "react";
import { useLocation } from "wouter";
import { OperationRow } from "../activity/OperationRow";
import { isActive, ownOperations } from "../api/operations";
import { refresh } from "../api/queries";
import type { Labels } from "../format/message";
import { EquivalentCommand } from "./CommandLine";
import { closeDialog, Dialog, openDialogKey } from "./dialogs";
import { type Notice, notify, notifyError } from "./notices";
import type { Plan } from "./plan";
import { ErrorNote, FormLabels } from "./states";

/** An Enter this soon after a preview has appeared was pressed before anybody could read it. */
const DOUBLE_ENTER_MILLIS = 700;

type Props = {
  title: string;
  /** The label of the button that runs it. */
  submitLabel: string;
  command: string;
  destructive?: boolean;
  /** False while the consequence of the action is not on the screen. */
  ready?: boolean;
  /** With a plan, a submit shows it. Then only the button runs the action. */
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

  // The plan takes the focus from the button and the fields, so a second Enter does nothing.
  const planPane = useRef<HTMLElement>(null);
  const planShown = Boolean(plan?.shown);
  useLayoutEffect(() => {
    if (planShown) planPane.current?.focus();
  }, [planShown]);

  // The same for a preview that loads by itself, after an Enter has opened the dialog.
  const edited = useRef(false);
  const previewSince = useRef(0);
  useLayoutEffect(() => {
    if (props.ready) previewSince.current = Date.now();
  }, [props.ready]);

  function onKeyDown(event: KeyboardEvent<HTMLFormElement>) {
    if (event.key !== "Enter") return;
    const inList = event.target instanceof HTMLSelectElement;
    const early =
      !plan && !edited.current && Date.now() - previewSince.current < DOUBLE_ENTER_MILLIS;
    if (event.repeat || early) {
      event.preventDefault();
    } else if (planShown && (inList || event.target instanceof HTMLInputElement)) {
      event.preventDefault();
      planPane.current?.focus();
    } else if (inList) {
      // Browsers do not submit from a list.
      event.preventDefault();
      event.currentTarget.requestSubmit();
    }
  }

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
        className="action-form"
        onChange={() => {
          edited.current = true;
        }}
        onKeyDown={onKeyDown}
        onSubmit={(event) => {
          event.preventDefault();
          submit();
        }}
      >
        <FormLabels value={labels}>
          <div className="action-fields">
            <Stack>
              {children}
              <EquivalentCommand text={command} />
            </Stack>
          </div>
          {plan?.element && (
            // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must take the focus
            <section ref={planPane} className="action-plan" aria-label="Plan" tabIndex={0}>
              {plan.element}
            </section>
          )}
          <div className="action-status">
            <OwnProgress />
            {action.error && <ErrorNote error={action.error} />}
          </div>
          <Group className="action-buttons" justify="flex-end" gap="xs">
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
              // The second half of a double click on "Show the plan".
              onClick={(event) => plan && event.detail > 1 && event.preventDefault()}
              leftSection={busy && <Loader size={14} color="gray" />}
            >
              {planning ? "Show the plan" : submitLabel}
            </Button>
          </Group>
        </FormLabels>
      </form>
    </Dialog>
  );
}
