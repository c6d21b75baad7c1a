// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Lists the rules for all domains.")
public record ListHostRules(
    @AdminOnly @Doc("Only the rule of this libvirt connection.") @Nullable String libvirt) {}
