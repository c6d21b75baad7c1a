// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import io.varve.api.Doc;

@Doc("Accepts what a destination has lost, so that it is no longer reported. Deletes no data.")
public record AcceptLoss(
    @Doc("The destination; a repository or another host needs the admin role.") String to) {}
