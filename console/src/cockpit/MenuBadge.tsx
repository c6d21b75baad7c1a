// SPDX-License-Identifier: Apache-2.0
import { useQuery } from "@tanstack/react-query";
import { useEffect } from "react";
import { overviewQuery } from "../api/queries";
import { message } from "../format/message";
import { cockpit } from "./cockpit";

const POLLING = { refetchInterval: 300_000, refetchIntervalInBackground: true };
const TYPES = { problem: "error", warning: "warning", ok: undefined };

function setPageStatus(status: { type: string; title: string } | null) {
  cockpit?.transport.control("notify", { page_status: status });
}

/** Shows the verdict beside the entry in Cockpit's menu, also while another page is open. */
export function MenuBadge() {
  const overview = useQuery({ ...overviewQuery(true), ...POLLING });
  const verdict = overview.data?.verdict;
  const type = overview.error ? "warning" : verdict && TYPES[verdict.level];
  const title = overview.error
    ? "The state of the backups is unknown"
    : verdict && message(verdict.text);
  useEffect(() => {
    setPageStatus(type && title ? { type, title } : null);
    return () => setPageStatus(null);
  }, [type, title]);
  return null;
}
