import org.jetbrains.kotlin.gradle.dsl.JvmTarget
import org.jetbrains.kotlin.gradle.dsl.KotlinVersion

plugins {
    kotlin("jvm") version "2.3.20"
    `java-library`
    `maven-publish`
}

group = "im.roost"
version = "0.2.0"

repositories {
    mavenCentral()
}

dependencies {
    api("org.jetbrains.kotlinx:kotlinx-coroutines-core:1.8.0")
    api("com.squareup.okhttp3:okhttp:4.12.0")
    // Android includes it.
    compileOnly("org.json:json:20240303")
}

// Only for compiling: the source uses the API of version 3, with which 4 and 5 are binary compatible.
configurations.named("compileClasspath") { resolutionStrategy.force("com.squareup.okhttp3:okhttp:3.14.9") }

kotlin {
    explicitApi()
    coreLibrariesVersion = "2.2.0"
    compilerOptions {
        languageVersion = KotlinVersion.KOTLIN_2_2
        apiVersion = KotlinVersion.KOTLIN_2_2
        jvmTarget = JvmTarget.JVM_1_8
        freeCompilerArgs.add("-Xjdk-release=1.8")
    }
}

java {
    sourceCompatibility = JavaVersion.VERSION_1_8
    targetCompatibility = JavaVersion.VERSION_1_8
    withSourcesJar()
}

publishing {
    publications.create<MavenPublication>("roost") { from(components["java"]) }
}
