// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import io.varve.api.Doc;

@Doc("Replication that was stopped.")
public record ForgottenReplicas(
    @Doc("The source, as the request named it.") String forgotten,
    @Doc("The destination.") String to) {}
