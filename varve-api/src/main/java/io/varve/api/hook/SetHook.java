// SPDX-License-Identifier: Apache-2.0
package io.varve.api.hook;

import io.varve.api.Doc;
import io.varve.api.Secret;
import org.jspecify.annotations.Nullable;

@Doc("Creates or replaces a hook. Give either `command` or `url`.")
public record SetHook(
    String name,
    HookEvent on,
    @Doc("Only for this VM, disk or pool; may contain wildcards.") @Nullable String match,
    @Doc("Run by /bin/sh as the user of upkeep.") @Secret @Nullable String command,
    @Doc("Receives the event as a JSON POST.") @Secret @Nullable String url,
    @Doc("Such as 30s or 5min; at most 1h. Default: 60s.") @Nullable String timeout,
    @Doc("Take no snapshot if it fails. Only for `before-snapshot`.") boolean required) {}
