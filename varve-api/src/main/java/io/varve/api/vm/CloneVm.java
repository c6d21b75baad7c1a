// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Creates VMs from a snapshot of another VM.")
public record CloneVm(
    @Doc("The original.") String vm,
    @Doc("The snapshot; without one, a snapshot is taken first.") @Nullable String snapshot,
    @Doc("The name of the clone and its disks.") String name,
    @Doc("Copy all data, for an independent clone.") boolean full,
    @Doc("Create this many clones, numbered from `NAME-001`.") @Nullable Integer count) {}
