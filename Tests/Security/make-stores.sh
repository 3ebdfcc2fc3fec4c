#!/usr/bin/env bash
# Regenerates stores/ with keytool (JDK 17) and OpenSSL 3. The certificates last 100 years. The keys protect nothing.
set -euo pipefail
export LC_ALL=C.UTF-8
here=$(cd "$(dirname "$0")" && pwd)
rm -rf "$here/stores" && mkdir "$here/stores" && cd "$here/stores"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

kt() { keytool -J-XX:TieredStopAtLevel=1 -noprompt -storepass changeit "$@"; }
certificate() { openssl req -config /dev/null -x509 -days 36500 -nodes -utf8 "$@"; }
ec=(-newkey ec -pkeyopt ec_paramgen_curve:P-256)
authority=(-addext "basicConstraints=critical,CA:TRUE")
leaf=(-CA issuer.crt -CAkey "$scratch/issuer" -addext "subjectAltName=DNS:localhost,DNS:*.example.com,IP:127.0.0.1,IP:::1")
certificate "${ec[@]}" "${authority[@]}" -subj /CN=root -keyout "$scratch/ca" -out root.crt
certificate "${ec[@]}" "${authority[@]}" -subj /CN=issuer -CA root.crt -CAkey "$scratch/ca" -keyout "$scratch/issuer" -out issuer.crt
certificate "${ec[@]}" "${leaf[@]}" -subj /CN=ec -keyout ec.key -out ec.crt
certificate -newkey rsa:2048 "${leaf[@]}" -subj /CN=rsa -keyout rsa.key -out rsa.crt
cat issuer.crt >>ec.crt
cat issuer.crt >>rsa.crt

password=(-passout pass:changeit)
openssl ec -in ec.key -out ec-sec1.key
openssl ec -in ec.key -aes256 "${password[@]}" -out ec-sec1-aes.key
openssl rsa -in rsa.key -traditional -out rsa-pkcs1.key
openssl pkcs8 -topk8 -in ec.key -v2 aes128 -v2prf hmacWithSHA512 "${password[@]}" -out ec-aes.key
openssl pkcs8 -topk8 -in ec.key -v1 PBE-SHA1-3DES "${password[@]}" -out ec-3des.key

p12() { openssl pkcs12 -export "$@"; }
identity=(-in ec.crt -inkey ec.key -name node)
p12 "${identity[@]}" "${password[@]}" -out openssl.p12
p12 "${identity[@]}" "${password[@]}" -legacy -out openssl-legacy.p12
p12 "${identity[@]}" -passout pass: -out empty-password.p12
p12 "${identity[@]}" -passout pass:pässwörd -macalg sha512 -out unicode-password.p12
p12 "${identity[@]}" "${password[@]}" -iter 1 -out one-round.p12
p12 "${identity[@]}" "${password[@]}" -certpbe NONE -keypbe NONE -nomac -out unencrypted.p12
p12 -nokeys -in root.crt "${password[@]}" -out trust-openssl.p12
p12 -nokeys -in root.crt -passout pass: -legacy -iter 1 -out trust-legacy-empty-password.p12

import=(-importkeystore -srckeystore openssl.p12 -srcstorepass changeit -srcalias node)
trust=(-importcert -alias root -file root.crt)
legacy=-J-Dkeystore.pkcs12.legacy
kt "${import[@]}" -destkeystore keytool.p12
kt "${import[@]}" -destkeystore keytool-legacy.p12 $legacy
kt "${import[@]}" -destkeystore keytool.jks -deststoretype JKS
kt "${import[@]}" -destkeystore key-password.jks -deststoretype JKS -destkeypass other-password
kt "${trust[@]}" -keystore trust.p12
kt "${trust[@]}" -keystore trust-legacy.p12 $legacy
kt "${trust[@]}" -keystore trust.jks -storetype JKS
for type in p12 jks; do
  cp keytool.$type combined.$type
  kt "${trust[@]}" -keystore combined.$type
done

for subject in '/C=DE/ST=Bayern/L=München/street=Weg 1/O=Acme, Inc./OU=a/OU=b/CN=alice/emailAddress=a@example.com' \
  '/DC=com/DC=example/UID=7+CN=bob/serialNumber=42/title=Dr' '/O=#a=b\+c<d>;"e"\\f#/CN=  two  blanks  '; do
  certificate -key ec.key -subj "$subject" >>subjects.crt
done
java "$here/StoreOracle.java" subjects.crt openssl.p12 keytool.{p12,jks} combined.{p12,jks} trust.{p12,jks} trust-legacy.p12 >java.txt
chmod 644 ./*
