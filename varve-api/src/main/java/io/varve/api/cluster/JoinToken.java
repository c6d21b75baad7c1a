// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import io.varve.api.Doc;
import io.varve.api.Secret;
import java.time.Instant;
import java.util.UUID;

@Secret
@Doc("Admits one member. It cannot be shown again.")
public record JoinToken(UUID cluster, Instant expires, String token) {}
