// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Takes an extra backup of each VM of a rule for all domains. The schedules are not changed.")
public record BackUpHost(
    @Doc("The URI of the rule's connection; by default all rules.") @Nullable String libvirt) {}
