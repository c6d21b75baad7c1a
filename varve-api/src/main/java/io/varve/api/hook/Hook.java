// SPDX-License-Identifier: Apache-2.0
package io.varve.api.hook;

import io.varve.api.Doc;
import io.varve.api.Secret;
import org.jspecify.annotations.Nullable;

@Secret
@Doc("A command, a webhook or a mail.")
public record Hook(
    String name,
    HookEvent on,
    @Doc("A pattern for the VM, disk or pool; null for all.") @Nullable String match,
    @Nullable String command,
    @Nullable String url,
    long timeoutSeconds,
    @Doc("No snapshot is taken if it fails.") boolean required,
    @Nullable MailTarget mail) {}
