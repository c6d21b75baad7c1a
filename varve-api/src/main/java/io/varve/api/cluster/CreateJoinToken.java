// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

public record CreateJoinToken(
    @Doc("Such as `30min` or `2d`; one hour by default.") @Nullable String expires,
    @Doc("The token admits only a witness.") boolean witness) {}
