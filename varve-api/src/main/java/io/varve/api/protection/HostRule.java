// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The rule for all domains of a libvirt connection.")
public record HostRule(
    @Doc("The URI of the connection.") String libvirt,
    @Doc("The pool for new mirrors.") String pool,
    @Doc("The settings that its VMs inherit.") List<PolicySetting> settings,
    @Doc("The patterns of domain names to leave out.") List<String> except,
    @Doc("Those of the patterns that match no domain.") List<String> unmatched,
    @Doc("The VMs that it protects.") List<VmPolicy> covered,
    @Doc("The domains that it has yet to protect; upkeep does that, or reports why not.")
        List<String> pending,
    @Doc("The domains that match a pattern.") List<String> excepted,
    @Doc("The other domains, each with the reason.") List<String> skipped,
    @Doc("Why the domains cannot be listed; null if they can.") @Nullable String problem) {}
