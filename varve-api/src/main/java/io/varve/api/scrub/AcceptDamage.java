// SPDX-License-Identifier: Apache-2.0
package io.varve.api.scrub;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Keeps damaged data as it is. It can no longer be repaired afterwards.")
public record AcceptDamage(
    String pool, @Doc("Only this disk's layers and those that back them.") @Nullable String disk) {}
