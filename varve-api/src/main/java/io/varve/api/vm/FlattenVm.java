// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("Makes the disks of a VM independent of those that they were cloned from.")
public record FlattenVm(
    @Doc("The VM.") String vm,
    @Doc("Queue the jobs and return, instead of running them.") boolean background) {}
