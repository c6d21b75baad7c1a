// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;

@Doc("The other host's answer.")
public record RelayedResult(@Doc("The result, as JSON.") String result) {}
