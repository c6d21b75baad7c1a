// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import io.varve.api.disk.Account;
import io.varve.api.vm.VmSnapshot;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("A snapshot with everything that is recorded about it.")
public record SnapshotDetails(
    @JsonUnwrapped Snapshot snapshot,
    @Doc("The VM's snapshot that it is part of; null if no VM had the disk open.")
        @Nullable VmSnapshot state,
    @Doc("Its space; null if that is unknown.") @Nullable Account account,
    @Doc("Its hold, if it has one.") @Nullable Hold hold,
    @Doc("Its description and expiry.") Remark remark,
    @Doc("Present if another program has modified its file: when that last happened.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Instant written) {}
