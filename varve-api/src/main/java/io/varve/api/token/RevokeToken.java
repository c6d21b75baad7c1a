// SPDX-License-Identifier: Apache-2.0
package io.varve.api.token;

public record RevokeToken(String name) {}
