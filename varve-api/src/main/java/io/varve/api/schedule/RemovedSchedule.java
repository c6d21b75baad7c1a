// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import io.varve.api.Doc;

@Doc("A schedule that was removed.")
public record RemovedSchedule(
    @Doc("Its subject, as the request named it.") String removed,
    @Doc("What it applied to.") ScheduleScope kind,
    @Doc("The pool, the VM or the disk's address.") String name) {}
