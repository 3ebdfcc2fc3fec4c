import AccessControl

/// A GET, or a POST if it has a form.
package struct HTTPRequest: Sendable {
  package var url: HTTPURL
  /// The value of the `Accept` header.
  package var accept: String
  /// The value of the `Authorization` header.
  package var authorization: Secret?
  /// A URL-encoded body.
  package var form: String?
  /// Replaces the method and the form. Redirects drop it.
  package var rest: (method: String, contentType: String, body: [UInt8])?

  package init(_ url: HTTPURL, accept: String = "*/*", authorization: Secret? = nil, form: String? = nil) {
    (self.url, self.accept, self.authorization, self.form) = (url, accept, authorization, form)
  }

  /// The request that a response redirects to, or nil if it is no redirect.
  ///
  /// The library's own redirects would go from HTTPS to HTTP, and would send a form to any host.
  package func redirected(status: Int, location: String?) throws(HTTPFailure) -> HTTPRequest? {
    guard [301, 302, 303, 307, 308].contains(status) else { return nil }
    guard let url = location.flatMap({ self.url.resolving($0) }) else {
      throw HTTPFailure(.refused, "the redirect (HTTP status \(status)) names no http: or https: URL")
    }
    guard url.usesTLS || !self.url.usesTLS else { throw HTTPFailure(.refused, "the redirect to \(url) is not followed: it leaves HTTPS") }
    guard url.origin == self.url.origin || self.authorization == nil && self.form == nil else {
      let advice = "credentials go only to the configured scheme, host and port; configure that URL if you trust it"
      throw HTTPFailure(.refused, "the redirect to \(url) is not followed: \(advice)")
    }
    // A browser turns a POST into a GET after 301 and 302 too, but no endpoint that has moved would accept that.
    return HTTPRequest(url, accept: self.accept, authorization: self.authorization, form: status == 303 ? nil : self.form)
  }
}
