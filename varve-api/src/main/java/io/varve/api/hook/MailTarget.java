// SPDX-License-Identifier: Apache-2.0
package io.varve.api.hook;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Where a hook sends mail. Its password is never returned.")
public record MailTarget(
    @Doc("The recipients.") List<String> to,
    @Doc("`smtp://HOST[:PORT]` or `smtps://HOST[:PORT]`.") String server,
    @Doc("The sender.") String from,
    @Doc("The login; null for none.") @Nullable String user,
    @Doc("The certificates that are trusted instead of the usual ones, in PEM format.")
        @Nullable String ca) {}
