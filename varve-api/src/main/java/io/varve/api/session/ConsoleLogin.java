// SPDX-License-Identifier: Apache-2.0
package io.varve.api.session;

import io.varve.api.Secret;
import java.time.Instant;

/// A URL that logs one browser in as an administrator.
@Secret
public record ConsoleLogin(String url, Instant expires) {}
