// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("A pool that was removed from the catalog.")
public record ForgottenPool(@Doc("Its name.") String forgotten) {}
