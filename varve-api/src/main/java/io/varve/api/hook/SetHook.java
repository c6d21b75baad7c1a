// SPDX-License-Identifier: Apache-2.0
package io.varve.api.hook;

import io.varve.api.Doc;
import io.varve.api.Secret;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Creates or replaces a hook. Give one of `command`, `url` and `mail`.")
public record SetHook(
    String name,
    HookEvent on,
    @Doc("Only for this VM, disk or pool; may contain wildcards.") @Nullable String match,
    @Doc("Run by /bin/sh as the user of upkeep.") @Secret @Nullable String command,
    @Doc("Receives the event as a JSON POST.") @Secret @Nullable String url,
    @Doc("Such as 30s or 5min; at most 1h. Default: 60s.") @Nullable String timeout,
    @Doc("Take no snapshot if it fails. Only for `before-snapshot`.") boolean required,
    @Doc("Send the event by mail to these addresses.") List<String> mail,
    @Doc(
            "`smtps://HOST[:PORT]` for TLS, or `smtp://HOST[:PORT]` for STARTTLS, which is required"
                + " with a login; by default `smtp://localhost`.")
        @Nullable String mailServer,
    @Doc("The sender; by default the login if that is an address, or else the first recipient.")
        @Nullable String mailFrom,
    @Doc("The login at the mail server.") @Nullable String mailUser,
    @Doc(
            "Its password. May be left out if the hook has the same server, login and certificates"
                + " already.")
        @Secret
        @Nullable String mailPassword,
    @Doc("Trust only these certificates, in PEM format.") @Nullable String mailCa) {}
