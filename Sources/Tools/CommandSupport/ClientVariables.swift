/// The environment variables that only the client commands read. `apus start` must not take them for broker settings.
package enum ClientVariables {
  package static let names: [String] = [
    "APUS_BOOTSTRAP", "APUS_CONTEXT", "APUS_CONTEXTS", "APUS_COMMAND_CONFIG", "APUS_TLS", "APUS_TLS_CA", "APUS_TLS_CERT", "APUS_TLS_KEY",
    "APUS_TLS_KEY_PASSWORD", "APUS_SASL_MECHANISM", "APUS_USERNAME", "APUS_PASSWORD", "APUS_PASSWORD_FILE", "APUS_TOKEN_FILE",
    "APUS_NEW_PASSWORD", "APUS_SCHEMA_REGISTRY",
  ]
}
