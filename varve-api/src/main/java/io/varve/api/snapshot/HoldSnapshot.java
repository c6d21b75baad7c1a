// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

public record HoldSnapshot(
    @Nullable String pool,
    String disk,
    String snapshot,
    @Doc("The name of the holder. The default is the caller's name.") @Nullable String by,
    @Doc("A one-line reason.") @Nullable String reason) {}
