// SPDX-License-Identifier: Apache-2.0
package io.varve.api.audit;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

public record ReadAudit(
    @Doc("Return the oldest records after this ID. Without it, the newest are returned.")
        @Nullable Long after,
    @Doc("Return only records before this ID.") @Nullable Long before,
    @Doc("From 1 to 1000. The default is 100.") @Nullable Integer limit,
    @Doc("Return only records that affect this pool.") @Nullable String pool,
    @Doc("Return only records of this user, token or schedule.") @Nullable String actor,
    @Doc("Return only records whose subject or actor contains this text, in any case.")
        @Nullable String search,
    @Doc("Return only records of this operation, such as `revertVm`.") @Nullable String operation,
    @Doc("Return only records of requests that failed or were denied.") boolean failed) {}
