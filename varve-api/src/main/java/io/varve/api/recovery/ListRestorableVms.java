// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Asks for the VMs that can be restored.")
public record ListRestorableVms(
    @Doc("`POOL`, or `HOST:POOL`, which needs the admin role; by default, all pools of this host.")
        @Nullable String source) {}
